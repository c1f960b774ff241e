/*-------------------------------------------------------------------------
 *
 * extension_schema.h
 *      Refuses to run the extension's scripts in a schema that another role controls.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_EXTENSION_SCHEMA_H
#define PATRONI_BACKEND_EXTENSION_SCHEMA_H

extern void extension_schema_init(void);

#endif /* PATRONI_BACKEND_EXTENSION_SCHEMA_H */
