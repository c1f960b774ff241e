/*-------------------------------------------------------------------------
 *
 * log_file.h
 *      The file "patroni.log" of log.dir, with rotation: log.mode, file_size
 *      and file_num of the configuration.
 *
 * A process of its own writes it: a disk that hangs or is full holds up nobody
 * else.  It ends when nobody can send it lines any more.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_LOG_FILE_H
#define PATRONI_SUPERVISOR_LOG_FILE_H

#include <limits.h>
#include <stdint.h>

#include "base/error.h"

typedef struct LogFile
{
	char directory[PATH_MAX];
	int mode;	  /* permissions; -1: what umask leaves of 0666 */
	int64_t size; /* bytes at which the next file begins; 0: never */
	int n_old;	  /* so many old ones are kept */
} LogFile;

/*
 * Begin the process.  Returns a descriptor for it, which takes whole lines of
 * at most PIPE_BUF bytes; -1 and *error: the file cannot be opened.
 */
extern int log_file_start(const LogFile *file, Error *error);

#endif /* PATRONI_SUPERVISOR_LOG_FILE_H */
