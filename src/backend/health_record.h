/*-------------------------------------------------------------------------
 *
 * health_record.h
 *      Records crashes, failing sessions and errors of the server in the lease page.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_HEALTH_RECORD_H
#define PATRONI_BACKEND_HEALTH_RECORD_H

extern void health_record_init(void);

#endif /* PATRONI_BACKEND_HEALTH_RECORD_H */
