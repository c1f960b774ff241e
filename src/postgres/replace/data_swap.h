/*-------------------------------------------------------------------------
 *
 * data_swap.h
 *      A new copy beside the old data, and the exchange of the two.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DATA_SWAP_H
#define PATRONI_POSTGRES_DATA_SWAP_H

#include "postgres/tablespace/data_links.h"
#include "postgres/replace/kept_data.h"

/* Below each directory: where the new copy of its content is made. */
#define DATA_SWAP_NEW DATA_SWAP_DIRECTORY "/new"

/* All block, so they are for task processes.  No server may run in the data directory. */
extern bool data_swap_begin(const char *data_directory, Error *error) MUST_CHECK;
extern bool data_swap_add(const char *data_directory, const char *directory, const char *prefix,
						  Error *error) MUST_CHECK;
extern bool data_swap_can_keep(const char *data_directory, Error *error) MUST_CHECK;
extern bool data_swap_commit(const char *data_directory, const DataLinks *links, bool keeps_old,
							 Error *error) MUST_CHECK;
extern bool data_swap_install(const char *data_directory, Error *error) MUST_CHECK;
extern bool data_swap_end(const char *data_directory, Error *error) MUST_CHECK;
extern bool data_swap_clean(const char *data_directory, Error *error) MUST_CHECK;

extern bool data_swap_relink(const char *data_directory, const char *name, const char *target,
							 Error *error) MUST_CHECK;
extern bool data_swap_move_entries(const char *from, const char *to, const char *prefix,
								   Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_DATA_SWAP_H */
