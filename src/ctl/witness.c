/*-------------------------------------------------------------------------
 *
 * witness.c
 *      The witness of two sites, as patroni_ctl reads it, and the table of the sites.
 *-------------------------------------------------------------------------
 */
#include "ctl/witness.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "ctl/store_update.h"

#define MEGABYTE (INT64_C(1024) * 1024)

/* Does the configuration file have a section "multisite"? */
bool
witness_is_configured(const Ctl *ctl)
{
	return json_object_size(json_object_get(ctl->document, "multisite")) > 0;
}

/*
 * Read the witness of settings that have one, which takes up to 10 s if it is unreachable.
 * The caller closes the result; NULL when out of memory.
 */
Witness *
witness_open(const Settings *settings)
{
	Witness *witness = calloc(1, sizeof(*witness));

	if (witness == NULL)
		return NULL;
	memcpy(witness->site, settings->multisite.name, sizeof(witness->site));
	if (store_open(&witness->store, settings->multisite.witness, &witness->problem))
		sites_view_read(&witness->view, store_view(witness->store));
	return witness;
}

/* Update the view of a reachable witness, after waiting up to wait_ms for a change. */
void
witness_refresh(Witness *witness, int wait_ms)
{
	store_wait(witness->store, wait_ms);
	sites_view_read(&witness->view, store_view(witness->store));
}

/* As store_await(), and update the view of a reachable witness. */
bool
witness_await(Witness *witness, int64_t until_ms)
{
	if (!store_await(witness->store, until_ms))
		return false;
	witness_refresh(witness, 0);
	return true;
}

/* NULL is allowed. */
void
witness_close(Witness *witness)
{
	if (witness != NULL)
		store_close(witness->store);
	free(witness);
}

static bool
delete_key(const Witness *witness, SiteKey key)
{
	Error error;

	return witness->view.versions[key] == 0 ||
		   store_swap(witness->store, site_key_names[key], NULL, witness->view.versions[key],
					  &error) == DCS_DONE ||
		   ctl_refuse(
			   "could not delete the key \"%s\" of the witness DCS (%s); run the command again",
			   site_key_names[key], error.message);
}

/*
 * After this site's cluster was removed, delete its report from the witness.  The site lease goes
 * with the last site, so that a new cluster can be created.  False: the reason was reported.
 */
bool
witness_remove_site(const Ctl *ctl)
{
	const SiteReport *other;
	Witness *witness;
	Settings settings;
	bool ok;

	if (!ctl_settings(ctl, ctl->scope, &settings))
		return false;
	witness = witness_open(&settings);
	settings_free(&settings);
	if (witness == NULL)
		return ctl_refuse("out of memory");
	ok = witness->store != NULL ||
		 ctl_refuse("could not remove the site from the witness DCS: %s", witness->problem.message);
	other = sites_other_report(&witness->view, witness->site);
	for (int i = 0; ok && i < 2; i++)
		if (strcmp(witness->view.reports[i].site, witness->site) == 0)
			ok = delete_key(witness, SITE_KEY_REPORT_1 + i);
	if (ok && other == NULL)
		ok = delete_key(witness, SITE_KEY_OPERATION) && delete_key(witness, SITE_KEY_REQUEST) &&
			 delete_key(witness, SITE_KEY_LEASE);
	else if (ok)
		printf("The witness DCS keeps the site lease until site \"%s\" is removed as well\n",
			   other->site);
	witness_close(witness);
	return ok;
}

static json_t *
site_row(const json_t *site)
{
	const json_t *can_take_over = json_object_get(site, "can_take_over");
	json_t *lag = json_is_integer(json_object_get(site, "lag"))
					  ? json_integer((number_of(site, "lag") + MEGABYTE / 2) / MEGABYTE)
					  : json_string("");

	return json_pack("[s, s, s, s, I, I, o, s]", text_of(site, "name"), text_of(site, "role"),
					 text_of(site, "state"), text_of(site, "leader"),
					 (json_int_t) number_of(site, "member_count"),
					 (json_int_t) number_of(site, "timeline"), lag,
					 json_is_null(can_take_over)   ? ""
					 : json_is_true(can_take_over) ? text_of(site, "mode")
												   : "no");
}

/* Print the table of the sites in a verdict, if it has any.  "health" may be NULL. */
void
witness_print_sites(const json_t *health)
{
	const json_t *sites = json_object_get(json_object_get(health, "multisite"), "sites");
	json_t *columns;
	json_t *rows;

	if (json_array_size(sites) == 0)
		return;
	columns = json_pack("[s, s, s, s, s, s, s, s]", "Site", "Role", "State", "Leader", "Members",
						"TL", "Lag in MB", "Takeover");
	rows = json_array();
	for (size_t i = 0; i < json_array_size(sites); i++)
		json_array_append_new(rows, site_row(json_array_get(sites, i)));
	ctl_print_rows("pretty", " Sites ", columns, "llllrrrl", rows, "\t");
	json_decref(rows);
	json_decref(columns);
}
