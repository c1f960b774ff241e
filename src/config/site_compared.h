/*-------------------------------------------------------------------------
 *
 * site_compared.h
 *      The names in SiteSettings.compared that are not those of a setting.
 *
 * Sites that run different releases compare them, so they never change.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_SITE_COMPARED_H
#define PATRONI_CONFIG_SITE_COMPARED_H

#define PROXIES_COMPARED   "the number of proxies"
#define ARCHIVING_COMPARED "WAL archiving"

/* See node/site_role.c.  Version 1.5 publishes a checksum without a key, under another name. */
#define PASSWORDS_COMPARED "the keyed checksum of the roles' passwords"

#endif /* PATRONI_CONFIG_SITE_COMPARED_H */
