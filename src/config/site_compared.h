/*-------------------------------------------------------------------------
 *
 * site_compared.h
 *      The names in SiteSettings.compared that are not those of a setting.
 *
 * Sites that run different releases compare them, so they never change.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_SITE_COMPARED_H
#define PATRONI_CONFIG_SITE_COMPARED_H

#define PROXIES_COMPARED   "the number of proxies"
#define ARCHIVING_COMPARED "WAL archiving"
#define PASSWORDS_COMPARED "the checksum of the roles' passwords"

#endif /* PATRONI_CONFIG_SITE_COMPARED_H */
