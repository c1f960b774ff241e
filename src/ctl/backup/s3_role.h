/*-------------------------------------------------------------------------
 *
 * s3_role.h
 *      Temporary keys for S3, from the role of an instance or a pod.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_S3_ROLE_H
#define PATRONI_CTL_S3_ROLE_H

#include <jansson.h>

#include "base/error.h"

/* Both block, and return a new object with "id", "secret" and "token".  NULL: see "error". */
extern json_t *s3_role_of_instance(const char *service_url, const char *role, Error *error);
extern json_t *s3_role_of_web_identity(const char *service_url, Error *error);

#endif /* PATRONI_CTL_S3_ROLE_H */
