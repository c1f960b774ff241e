/*-------------------------------------------------------------------------
 *
 * check_rotation.c
 *      The part of "patroni_ctl check" about the rotation of passwords.
 *-------------------------------------------------------------------------
 */
#include "ctl/check/check.h"

#include "cluster/text.h"
#include "ctl/rotate/rotate.h"

/* Report an unfinished rotation, and removed nodes that know the passwords. */
void
check_rotation(Check *check, const CtlCluster *cluster)
{
	Rotate rotate = { .ctl = check->ctl, .store = cluster->store };
	char remedy[64];

	/* the fields that are needed here are not sealed */
	rotate.state = json_loads(rotate_key(&rotate, ROTATION_KEY).value, 0, NULL);
	snprintf(remedy, sizeof(remedy), "patroni_ctl rotate-password %.16s",
			 text_of(rotate.state, "request"));
	if (json_object_get(rotate.state, "request") != NULL)
		check_found(check, CHECK_ROTATION_INCOMPLETE, remedy,
					"a change of passwords is not complete");
	else if (rotate_configuration_allows(&rotate) && rotate_has_unrevoked(&rotate))
		check_remark(check, CHECK_PASSWORDS_NOT_ROTATED, "patroni_ctl rotate-password all",
					 "a removed node still knows the cluster's passwords");
	else if (rotate_needs_migration(&rotate))
		check_remark(check, CHECK_SECRETS_NOT_MIGRATED, "patroni_ctl rotate-password key",
					 "the password in the configuration file decrypts secrets in the DCS");
	json_decref(rotate.state);
}
