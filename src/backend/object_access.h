/*-------------------------------------------------------------------------
 *
 * object_access.h
 *      Passes each event of object_access_hook to the modules that listen for it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_OBJECT_ACCESS_H
#define PATRONI_BACKEND_OBJECT_ACCESS_H

#include "postgres.h"

#include "catalog/objectaccess.h"

extern void object_access_listen(ObjectAccessType access, object_access_hook_type listener);

#endif /* PATRONI_BACKEND_OBJECT_ACCESS_H */
