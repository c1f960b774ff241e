/*-------------------------------------------------------------------------
 *
 * sample.h
 *      The configuration file of a new cluster, the same for all of its machines.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_SAMPLE_H
#define PATRONI_CONFIG_SAMPLE_H

#include <stdbool.h>
#include <stdio.h>

/* Texts are borrowed, and have nothing that needs an escape in double quotes. */
typedef struct Sample
{
	const char *scope;
	const char *members;	 /* with commas between them */
	const char *clients;	 /* who may connect, as pg_hba.conf says it */
	const char *certificate; /* paths; NULL: no TLS */
	const char *key;
	const char *ca; /* not NULL selects the secure profile; NULL: all nodes share the certificate */
	const char *server_part; /* not NULL replaces the sections "bootstrap" and "postgresql" */
	bool is_synchronous;
	int major; /* of PostgreSQL */
} Sample;

extern int sample_newest_major(void);
extern bool sample_write_login(FILE *out, int indent, const char *user);
extern bool sample_write(FILE *out, const Sample *sample);

#endif /* PATRONI_CONFIG_SAMPLE_H */
