/*-------------------------------------------------------------------------
 *
 * damage.h
 *      The contents of data directories, as far as a repair can destroy them:
 *      damage.c has the faults, check_copies.c the invariant S12.
 *
 * A directory has SIM_PAGES pages that no WAL changes, so pg_rewind leaves them
 * alone and only a base backup replaces them.  The first is in a tablespace on a
 * volume of its own.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SIM_DAMAGE_H
#define PATRONI_SIM_DAMAGE_H

#include "sim/sim.h"

#define SIM_PAGES		 4
#define SIM_ALL_PAGES	 ((UINT32_C(1) << SIM_PAGES) - 1)
#define SIM_VOLUME_PAGES UINT32_C(1)

/* damage.c */
extern void sim_damage_draw(void);
extern void sim_damage_configure(int node, struct json_t *configuration);
extern bool sim_strike_damage(SimFault fault, int node);
extern void sim_damage_heal(void);
extern uint32_t sim_intact_pages(int node);
extern void sim_damage_copied(int node, int source);
extern void sim_damage_observe_files(int node, HaPostgres *postgres);
extern void sim_damage_observe(int node, HaPostgres *postgres);

/* check_copies.c */
extern bool sim_save_wal(int node, SimPosition fork);
extern void sim_keep_directory(int node);
extern void sim_check_copies(int node, SimPosition kept, uint32_t pages);

#endif /* PATRONI_SIM_DAMAGE_H */
