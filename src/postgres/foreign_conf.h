/*-------------------------------------------------------------------------
 *
 * foreign_conf.h
 *      A configuration file that came with a copy of another server's data.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_FOREIGN_CONF_H
#define PATRONI_POSTGRES_FOREIGN_CONF_H

/* Put before each line that is commented out. */
#define FOREIGN_CONF_MARK "# of the server that this is a copy of: "

/* Without what names files of the server that it is from; malloc'ed, NULL: no memory. */
extern char *foreign_conf_clean(const char *text, const char *directory);
extern char *foreign_conf_carry(const char *text, const char *directory);

#endif /* PATRONI_POSTGRES_FOREIGN_CONF_H */
