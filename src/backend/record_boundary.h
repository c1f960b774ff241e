/*-------------------------------------------------------------------------
 *
 * record_boundary.h
 *      Finds the last complete record in the WAL that a standby has confirmed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_RECORD_BOUNDARY_H
#define PATRONI_BACKEND_RECORD_BOUNDARY_H

#include "postgres.h"

#include "access/xlogdefs.h"

extern XLogRecPtr record_boundary_before(XLogRecPtr position, XLogRecPtr oldest);

#endif /* PATRONI_BACKEND_RECORD_BOUNDARY_H */
