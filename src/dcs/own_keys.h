/*-------------------------------------------------------------------------
 *
 * own_keys.h
 *      Certificates for the cluster's own store, made of its password.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_DCS_OWN_KEYS_H
#define PATRONI_DCS_OWN_KEYS_H

#include "dcs/http.h"

/* All but the password as PEM. */
typedef struct OwnKeys
{
	char password[256];	  /* that they were made of */
	char authority[2048]; /* two while the password is rotated */
	char certificate[8192];
	char key[256];
} OwnKeys;

extern bool own_keys_make(OwnKeys *keys, const char *password, const char *names) MUST_CHECK;
extern void own_keys_use(const OwnKeys *keys, HttpOptions *options);

#endif /* PATRONI_DCS_OWN_KEYS_H */
