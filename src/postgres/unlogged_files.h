/*-------------------------------------------------------------------------
 *
 * unlogged_files.h
 *      Finds unlogged tables that may have rows, by the files of a data directory.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_UNLOGGED_FILES_H
#define PATRONI_POSTGRES_UNLOGGED_FILES_H

#include <stdint.h>

extern uint32_t unlogged_files_next_database(const char *data_directory, uint32_t after);

#endif /* PATRONI_POSTGRES_UNLOGGED_FILES_H */
