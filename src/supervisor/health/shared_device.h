/*-------------------------------------------------------------------------
 *
 * shared_device.h
 *      Does the built-in etcd write to the same device as pg_wal?
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_SHARED_DEVICE_H
#define PATRONI_SUPERVISOR_SHARED_DEVICE_H

#include "config/settings.h"

extern bool dcs_shares_wal_device(const json_t *local_document, const Settings *settings);

#endif /* PATRONI_SUPERVISOR_SHARED_DEVICE_H */
