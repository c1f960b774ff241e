/*-------------------------------------------------------------------------
 *
 * data_members.h
 *      The file in which a data directory remembers the members of its cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DATA_MEMBERS_H
#define PATRONI_POSTGRES_DATA_MEMBERS_H

#include "base/error.h"
#include "cluster/cluster.h"

#define DATA_MEMBERS_FILE "patroni.members.json"

extern char *data_members_read(const char *data_directory, char data_id[CLUSTER_DATA_ID_MAX]);
extern bool data_members_write(const char *data_directory, const char *text,
							   Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_DATA_MEMBERS_H */
