/*-------------------------------------------------------------------------
 *
 * remote_hosts.h
 *      The limit on the addresses that a standby cluster follows.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_REMOTE_HOSTS_H
#define PATRONI_CLUSTER_REMOTE_HOSTS_H

/* Hosts in "standby_cluster", and therefore in what one site publishes for the other. */
#define REMOTE_HOSTS_MAX 8

#endif /* PATRONI_CLUSTER_REMOTE_HOSTS_H */
