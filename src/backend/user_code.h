/*-------------------------------------------------------------------------
 *
 * user_code.h
 *      Keeps the code of other roles from running as a superuser in our sessions.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_USER_CODE_H
#define PATRONI_BACKEND_USER_CODE_H

extern void user_code_init(void);

#endif /* PATRONI_BACKEND_USER_CODE_H */
