/*-------------------------------------------------------------------------
 *
 * setup_staging.h
 *      setup --from-backup: a new cluster with the data of another one.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SETUP_STAGING_H
#define PATRONI_CTL_SETUP_STAGING_H

#include "config/seal.h"
#include "ctl/ctl.h"

typedef struct Staging
{
	json_t *source; /* owned; bootstrap.staging_source, or NULL without the option */
	json_t *method; /* owned; the section of the bootstrap method */
	int major;		/* of the newest backup */
} Staging;

extern json_t *staging_plan(const json_t *source);
extern bool setup_staging(const Ctl *ctl, const char *config_path, const char *own_repository,
						  char dcs_password[SECRET_TEXT_SIZE], Staging *staging);

#endif /* PATRONI_CTL_SETUP_STAGING_H */
