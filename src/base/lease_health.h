/*-------------------------------------------------------------------------
 *
 * lease_health.h
 *      The part of the lease page in which a node records its own health.
 *
 * It outlives the server, so that crashes are remembered, and it is all zero in a page of an
 * earlier release.  The processes that measure write it, and node/self_check.c judges it.  Times
 * are CLOCK_BOOTTIME ms, and 0 means never.  There is no lock: a reader may see one field change
 * before another.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BASE_LEASE_HEALTH_H
#define PATRONI_BASE_LEASE_HEALTH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define LEASE_TEXT_MAX	  200
#define LEASE_CRASHES_MAX 8

/* The background worker that tests whether a session can start; it is in patroni_bgw.so. */
#define SESSION_PROBE_NAME	   "patroni session probe"
#define SESSION_PROBE_FUNCTION "patroni_session_probe_main"

/* Any process may write it.  The sequence number is odd meanwhile. */
typedef struct LeaseText
{
	_Atomic uint32_t sequence;
	char text[LEASE_TEXT_MAX];
} LeaseText;

/* Failures without a success in between. */
typedef struct LeaseFailures
{
	_Atomic int64_t first_ms;
	_Atomic int64_t last_ms;
	_Atomic int32_t count;
	LeaseText last;
} LeaseFailures;

/* Written by supervisor/volumes.c.  "total_bytes" is 0 until then. */
typedef struct LeaseVolume
{
	_Atomic int64_t total_bytes;
	_Atomic int64_t free_bytes;	  /* including the reserve */
	_Atomic int64_t seconds_left; /* until it is full at the present rate; 0 = it is not filling */
} LeaseVolume;

/* The faults of a primary that may recur on its successor. */
typedef enum LeaseFault
{
	LEASE_FAULT_CRASHES,
	LEASE_FAULT_SESSIONS,
	LEASE_FAULT_COMMAND,
	LEASE_FAULT_COUNT,
} LeaseFault;

typedef struct LeaseHealth
{
	/* written by the supervisor and its children */
	LeaseVolume data_volume;
	LeaseVolume wal_volume;
	_Atomic int64_t held_bytes;	  /* the reserve, while it is allocated */
	_Atomic uint32_t is_unlinked; /* this page was removed from /dev/shm */
	LeaseFailures command;		  /* of postgresql.health_command */
	_Atomic uint32_t command_cannot_run;

	/* written by the worker; see worker/wal_limit.c */
	_Atomic int64_t reserve_bytes; /* 0 = none is wanted */
	_Atomic int64_t full_bytes;	   /* with less free space than this, the WAL volume is full */
	_Atomic uint32_t is_full;	   /* backends reject writes, and the reserve is released */
	_Atomic uint32_t keeps_wal;	   /* it is above the limit, and may not discard that WAL */
	_Atomic int64_t retained_bytes;
	_Atomic int64_t limit_bytes;
	LeaseText holder;			  /* for what the oldest WAL is retained */
	_Atomic uint64_t floor_lsn;	  /* a standby keeps no spare copy of the WAL before it */
	_Atomic int64_t discarded_ms; /* when the primary last discarded WAL */
	LeaseText discarded;		  /* for what that was retained */
	_Atomic uint32_t is_running;  /* cleared by the postmaster, unless it is killed */

	/* written by the postmaster and its children; see backend/health_record.c */
	_Atomic int32_t probe_server; /* the postmaster that has SESSION_PROBE_FUNCTION */
	_Atomic int64_t crash_ms[LEASE_CRASHES_MAX]; /* the newest first */
	LeaseFailures sessions;						 /* that fail because of the host */
	_Atomic int32_t n_failed_probes;			 /* among them */
	LeaseFailures exhausted;					 /* clients refused for max_connections */
	LeaseFailures rejected;						 /* clients refused otherwise */
	_Atomic int64_t admitted_at;				 /* TimestampTz of the last ordinary login */
	_Atomic int64_t error_ms;					 /* the supervisor writes these two as well */
	LeaseText error;

	/* written by node/self_check.c */
	_Atomic int64_t standby_ms;	 /* when the server last ran as a standby */
	_Atomic int64_t troubled_ms; /* since when it does not run, stream or archive */
	_Atomic int64_t replaced_ms[LEASE_FAULT_COUNT];
	_Atomic uint32_t is_inherited[LEASE_FAULT_COUNT]; /* the previous primary had it too */
} LeaseHealth;

extern void lease_text_write(LeaseText *shared, const char *text);
extern const char *lease_text_read(const LeaseText *shared, char text[LEASE_TEXT_MAX]);
extern void lease_failures_add(LeaseFailures *failures, int64_t now_ms, const char *text);
extern void lease_failures_clear(LeaseFailures *failures);

#endif /* PATRONI_BASE_LEASE_HEALTH_H */
