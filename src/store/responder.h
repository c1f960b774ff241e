/*-------------------------------------------------------------------------
 *
 * responder.h
 *      The process in which a witness answers heartbeats.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_STORE_RESPONDER_H
#define PATRONI_STORE_RESPONDER_H

#include "dcs/own_keys.h"

#define RESPONDER_NEWS_MAX 65536 /* bytes of one message from patroni_store */

extern void responder_run(const OwnKeys *keys, int listen_fd, int news_fd);

#endif /* PATRONI_STORE_RESPONDER_H */
