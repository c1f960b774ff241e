/*-------------------------------------------------------------------------
 *
 * rotation.h
 *      The passwords that "patroni_ctl rotate-password" has put in the place of the configured ones.
 *
 * Their state is a JSON object.  It is sealed in the DCS key "secrets", and each node has a copy.
 *
 *   {"serial": 7, "scope": "demo",
 *    "passwords": {"replication": {"password": "...", "replaces": ["DIGEST", ...]}},
 *    "request": "all", "queue": ["replication", "superuser"],
 *    "change": {"step": 1, "password": "...", "temporary": "...", "behind": ["db3"]},
 *    "key": "...", "sealed_keys": {"PUBLIC KEY": "..."}, "revoked": ["db0"],
 *    "keys": ["...", ...], "admission": "...", "list_serial": 3, "origin": ["DIGEST", ...]}
 *
 * "change" concerns the first role of "queue".  A holder is a process that uses the passwords: a
 * supervisor, named by its member, or a patroni_store, named by its peer address.  Those in
 * "behind" are still at the previous step.  Without "key", the state is sealed with the configured
 * key.  The last line belongs to rotation_key.c.  docs/internals/secrets.md describes the protocol.
 *
 * Invariants:
 *  (1) Holders at two adjacent steps can log in to each other.
 *  (2) A holder acknowledges a state only after it has saved and applied it.
 *  (3) A password is replaced only while the configured one is among "replaces", so that an
 *      edit of the configuration file still takes effect.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_ROTATION_H
#define PATRONI_CONFIG_ROTATION_H

#include "config/seal.h"
#include "config/settings.h"

#define ROTATION_KEY			"secrets"
#define ROTATION_ACK_PREFIX		"secrets_held."
#define ROTATION_ACK_KEY_SIZE	32
#define ROTATION_TEMPORARY_ROLE "patroni_rotation"

/* What rotation_apply() adds to the local configuration. */
#define ROTATION_SECTION "rotation"

/* In "raft.password", it precedes a second password that is accepted but not used. */
#define ROTATION_SEPARATOR '\x1f'

typedef enum RotationStep
{
	ROTATION_PREPARE, /* the old password is used; servers also accept the next login */
	ROTATION_SWITCH,  /* the new password is used, or for a database role the temporary role */
	ROTATION_FINISH,  /* only the new password is used and accepted */
} RotationStep;

typedef enum RotationKind
{
	ROTATION_DCS,
	ROTATION_REST,
	ROTATION_DATABASE,
} RotationKind;

typedef struct RotationRole
{
	const char *name; /* as on the command line */
	RotationKind kind;
	const char *password; /* the dotted names of its settings */
	const char *username;
} RotationRole;

extern const RotationRole rotation_roles[];

/* rotation.c */
extern const RotationRole *rotation_role(const char *name);
extern const RotationRole *rotation_next_role(const json_t *state);
extern bool rotation_lists(const json_t *array, const char *text);
extern bool rotation_covers(const json_t *state, const json_t *document, const RotationRole *role);
extern bool rotation_cover(json_t *state, const json_t *document,
						   const RotationRole *role) MUST_CHECK;
extern void rotation_apply(json_t *document, const json_t *state);
extern void rotation_copy_passwords(json_t *file, const json_t *document);
extern char *rotation_seal(const json_t *state, const json_t *document, Error *error);
extern int64_t rotation_serial(const char *text);
extern json_t *rotation_unseal(const char *text, const json_t *copy, const json_t *document,
							   const char *config_path, Error *error);
extern void rotation_ack_key(const char *holder, char key[ROTATION_ACK_KEY_SIZE]);
extern json_t *rotation_ack(const json_t *state, const json_t *document, const char *config_path,
							Error *error);

/* rotation_key.c */
extern bool rotation_replace_key(json_t *state, const json_t *document, const json_t *public_keys,
								 bool locks_out, Error *error) MUST_CHECK;
extern bool rotation_belongs_to(const json_t *state, const json_t *document);
extern json_t *rotation_problem(const Error *problem, const json_t *state, const char *text,
								const char *holder, const char *config_path);
extern json_t *rotation_grant(const json_t *state, const json_t *document, const json_t *list,
							  const char *ack_text);
extern void rotation_accept_grant(const char *ack_text, const char *text, const json_t *document,
								  const char *config_path);

/* rotation_file.c */
extern bool rotation_save(const json_t *state, const char *config_path, bool *is_busy,
						  Error *error);
extern json_t *rotation_load(const json_t *document, const char *config_path,
							 ConfigProblems *problems);
extern void rotation_complete(json_t *document, const char *config_path, ConfigProblems *problems);
extern bool rotation_import(const json_t *state, const char *config_path, Error *error) MUST_CHECK;
extern bool rotation_follow(json_t **state, const char *text, const json_t *document,
							const char *config_path, Error *error) MUST_CHECK;
extern char *rotation_private_key(const char *config_path, bool creates, Error *error);

#endif /* PATRONI_CONFIG_ROTATION_H */
