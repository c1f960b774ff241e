/*-------------------------------------------------------------------------
 *
 * fork_segments.h
 *      Keeps a rewound server from replaying a timeline beyond its fork.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_FORK_SEGMENTS_H
#define PATRONI_POSTGRES_FORK_SEGMENTS_H

#include "postgres/postgres_files.h"

extern bool fork_segments_create(const char *data_directory, uint32_t segment_size,
								 const DivergenceFacts *facts, Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_FORK_SEGMENTS_H */
