/*-------------------------------------------------------------------------
 *
 * page.h
 *      The files of the web UI.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_REST_PAGE_H
#define PATRONI_REST_PAGE_H

#include <jansson.h>

#include "config/settings.h"
#include "rest/server.h"

#define PAGE_FILE_ROUTE "/ui"

extern bool page_is_on(const Settings *settings);
extern void page_answer(Connection *connection, const Settings *settings, int code);
extern void page_answer_file(Connection *connection, const Settings *settings, const char *path);
extern json_t *page_login_to_json(const Settings *settings);

#endif /* PATRONI_REST_PAGE_H */
