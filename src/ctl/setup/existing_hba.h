/*-------------------------------------------------------------------------
 *
 * existing_hba.h
 *      The entries of a running server's pg_hba.conf, with the files that they name written out.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_EXISTING_HBA_H
#define PATRONI_CTL_EXISTING_HBA_H

#include "ctl/local_server.h"

extern json_t *existing_hba_entries(char *text);
extern json_t *existing_hba_read(PGconn *conn, const char *path, Error *error);
extern json_t *existing_hba_expand(PGconn *conn, const char *path, Error *error);

#endif /* PATRONI_CTL_EXISTING_HBA_H */
