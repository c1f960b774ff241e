# The simulator: docs/internals/simulator.md.
#
#   make sim        simulated clusters under faults: SEEDS=n SEED=x NODES=n PROFILE=p TRACE=yes
#   make sim-check sim-regressions sim-digests sim-patches   the parts of "make check-all"
#   make sim-mutants            check that the planted mistakes are found
#   make sim-replay TRACE=file  repeat the decisions of a real member from its trace

.PHONY: sim-replay sim sim-check sim-regressions sim-digests sim-mutants sim-patches

# see test/sim/memo.c
SIM_LIBS += -Wl,--wrap=sites_view_read

SIM_OPTIONS = $(if $(SEEDS),--seeds $(SEEDS)) $(if $(SEED),--seed $(SEED)) \
	$(if $(NODES),--nodes $(NODES)) $(if $(PROFILE),--profile $(PROFILE)) $(if $(TRACE),--trace)

sim-replay: $(BUILD)/patroni_replay
	@$(BUILD)/patroni_replay '$(TRACE)'

# SEED alone runs one seed and shows what happens in it
sim: $(BUILD)/patroni_sim
	@$(BUILD)/patroni_sim $(SIM_OPTIONS)

# What only it can find: a broken promise in what nobody thought of.
sim-check: $(BUILD)/patroni_sim
	@scripts/tally.sh simulator $(BUILD)/patroni_sim --seeds 5000 --seed 1
	@scripts/tally.sh 'simulator, servers that hang' $(BUILD)/patroni_sim --seeds 300 --seed 1 --profile gray
	@scripts/tally.sh 'simulator, former leaders of the store' $(BUILD)/patroni_sim --seeds 300 --seed 1 --profile deposed
	@scripts/tally.sh 'simulator, a store that grants less' $(BUILD)/patroni_sim --seeds 300 --seed 1 --profile lease
	@scripts/tally.sh 'simulator, standby clusters' $(BUILD)/patroni_sim --seeds 300 --seed 1 --profile standby
	@scripts/tally.sh 'simulator, sites' $(BUILD)/patroni_sim --seeds 300 --seed 1 --profile sites
	@scripts/tally.sh 'simulator, a slow network' $(BUILD)/patroni_sim --seeds 300 --seed 1 --profile distance
	@scripts/tally.sh 'simulator, heartbeats' $(BUILD)/patroni_sim --seeds 400 --seed 1 --profile heartbeats
	@scripts/tally.sh 'simulator, two sites and a witness' $(BUILD)/patroni_sim --seeds 200 --seed 1 --profile multisite

# Every seed that has found a mistake.
sim-regressions: $(BUILD)/patroni_sim
	@scripts/tally.sh 'old seeds' $(BUILD)/patroni_sim --list test/sim/regressions

# The same runs on gcc and clang?
sim-digests: $(BUILD)/patroni_sim
	@+scripts/sim-digests.sh '$(MAKE)' '$(BUILD)' '$(CLANG)'

# Are planted mistakes found?  MUTANTS="name ..." tries some of them only.
sim-mutants: $(BUILD)/patroni_sim
	@CC='$(CC)' FLAGS='$(OUR_CPPFLAGS) $(OUR_CFLAGS)' LIBRARIES='$(SIM_LIBS)' \
		scripts/sim-mutants.sh '$(BUILD)' $(SIM_OBJS) $(SIM_SHIPPED_OBJS)

# Do their patches still apply?
sim-patches:
	@SEEDS=0 scripts/sim-mutants.sh '$(BUILD)'
