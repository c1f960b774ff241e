/*-------------------------------------------------------------------------
 *
 * point_cut.h
 *      Writes one restore point into the WAL of all primaries of a Citus cluster.
 *
 * All functions block.  False: see "error".
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_BACKUP_POINT_CUT_H
#define PATRONI_CTL_BACKUP_POINT_CUT_H

#include <libpq-fe.h>

#include "config/settings.h"

/* A session in one Citus database of one primary. */
typedef struct CutSession
{
	PGconn *conn;
	int group;
	bool is_first;	  /* of its group */
	char *nodes;	  /* on the coordinator: the primaries that were connected to */
	PGresult *result; /* the last rows */
	char segment[32]; /* that has the point */
} CutSession;

typedef struct PointCut
{
	CutSession *sessions; /* owned */
	int count;
	json_t *groups; /* owned; their numbers */
	int64_t at;		/* the time in the point's name, once it is written */
} PointCut;

extern bool point_cut_open(PointCut *cut, const Settings *settings, Error *error) MUST_CHECK;
extern bool point_cut_write(PointCut *cut, Error *error) MUST_CHECK;
extern bool point_cut_archive(PointCut *cut, Error *error) MUST_CHECK;
extern void point_cut_close(PointCut *cut);

#endif /* PATRONI_CTL_BACKUP_POINT_CUT_H */
