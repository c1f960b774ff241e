# Makefile of patroni_bgw
#
# PGXS builds patroni_bgw.so (scripts/pgxs.mk); rules of our own build
# patroni_worker.so, patroni_supervisor and libpatroni.a, the library that the
# unit tests link.  A new source file is built with the other files of its
# folder; only STUB_OBJS and what the simulator borrows are listed by name.
#
#   make [all]      build everything into $(BUILD)
#   make install    PG_CONFIG, PREFIX and DESTDIR say where; PATRONICTL=yes: also under
#                   the name patronictl if there is none; also: uninstall.
#                   Its parts: install-modules (for one server), install-programs
#   make experimental   build for PostgreSQL 19 and try it there, as other-servers does for 17 and 18
#   make deb        Debian packages for every installed major release of PostgreSQL,
#                   below $(BUILD); "make deb-check" tries them on a bare Debian
#   make dist       the archive for PGXN, below $(BUILD)
#   make check      build, then every test; ends with "N passed, N failed"
#   make unit sanitize pure layering headers lint symbols store regress tap other-servers   its parts
#   make tap-sanitized   the TAP tests with supervisor, worker and extension built to find memory errors
#   make fuzz-node  100,000 malformed requests to a running node, whose supervisor is sanitized
#   make compatibility  docs/internals/compatibility.md, from the test t/087_compatibility.pl
#                   in all of its states
#   make fuzz       100,000 malformed requests to the HTTP server, sanitized
#   make soak       three hosts under random faults (docs/internals/soak.md), as root: SEED=x MINUTES=20
#                   MODE=synchronous|asynchronous; SOAK_OPTIONS=--help lists more
#   make bench bench-quick   us and others side by side (docs/internals/benchmarks.md): hours, or minutes
#   make bench-many   1, 100 and 1000 idle clusters on one etcd, for the same page: half an hour
#   make demo       a cluster of three members on this machine; demo-stop
#   make docs       write docs/internals/decisions.md from the decision tables
#   make sim        simulated clusters under faults (docs/internals/simulator.md): SEEDS=n
#                   SEED=x NODES=n PROFILE=p TRACE=yes
#   make sim-check sim-regressions sim-digests sim-patches   5,000 seeds; old
#                   seeds; the same runs on two compilers; do mutants apply
#   make sim-mutants   are planted mistakes found?
#   make sim-replay TRACE=file   the decisions of a real node again, from its record
#
# All paths are relative, so that a work tree with spaces in its path works.
#
# Tests need a server that finds our libraries and our extension, without
# touching the PostgreSQL installation or any cluster of this machine.
# PostgreSQL finds its files relative to its programs, so scripts/stage.sh
# makes a private copy in a temporary directory: programs copied, the rest
# symbolic links, our files added.  That needs no root.  As root the servers
# run as an unprivileged user (scripts/as-user.sh); the work tree may be
# unreadable for that user, so the tests are copied to the stage as well.

PG_CONFIG  ?= pg_config
PKG_CONFIG ?= pkg-config
CC          = gcc
CLANG      ?= clang
AR         ?= ar
INSTALL    ?= install
DESTDIR    ?=
PREFIX     ?= /usr/local
BINDIR     ?= $(PREFIX)/bin
UNITDIR    ?= $(PREFIX)/lib/systemd/system
SYSCONFDIR ?= /etc/patroni_bgw
DOCDIR     ?= $(PREFIX)/share/doc/patroni_bgw
BASHDIR    ?= $(PREFIX)/share/bash-completion/completions
ZSHDIR     ?= $(PREFIX)/share/zsh/$(if $(filter /usr,$(PREFIX)),vendor-completions,site-functions)
FISHDIR    ?= $(PREFIX)/share/fish/vendor_completions.d
MANDIR     ?= $(PREFIX)/share/man
PATRONICTL ?= no
BUILD      ?= build
# where the objects of the modules are that know no server: one directory for all of its versions
COMMON     ?= $(BUILD)
# make WERROR= builds with a compiler that warns of more than ours do
WERROR     ?= -Werror
SANITIZE   ?=

# The objects of a folder of src, without the main function of its program.
folder = $(sort $(filter-out %/main.o,$(patsubst %.c,%.o,$(wildcard src/$(1)/*.c))))

BASE_OBJS       = $(call folder,base)
CLUSTER_OBJS    = $(call folder,cluster)
HA_OBJS         = $(call folder,ha)
CONFIG_OBJS     = $(call folder,config)
POSTGRES_OBJS   = $(call folder,postgres)
DCS_OBJS        = $(call folder,dcs)
NODE_OBJS       = $(call folder,node)
REST_OBJS       = $(call folder,rest)
SUPERVISOR_OBJS = $(call folder,supervisor)
CTL_OBJS        = $(call folder,ctl)
STORE_OBJS      = $(call folder,store)

SUPERVISOR_MAIN = src/supervisor/main.o
CTL_MAIN        = src/ctl/main.o
STORE_MAIN      = src/store/main.o

# In the server.  The stub is loaded by the postmaster, the rest only by the
# worker process.
STUB_OBJS = \
	patroni_bgw.o \
	src/base/error.o \
	src/base/lease_page.o \
	src/ha/rules.o \
	src/node/commit_gate.o \
	src/postgres/history_rules.o \
	src/postgres/unused_history.o \
	src/worker/apply.o \
	src/worker/consumer_hold.o \
	src/worker/exposure.o \
	src/worker/fence.o \
	src/worker/fence_shared.o \
	src/worker/foreign.o \
	src/worker/isolation.o \
	src/worker/long_text.o \
	src/worker/next_primary.o \
	src/worker/origin_hold.o \
	src/worker/recovery.o \
	src/worker/refuse.o \
	src/worker/server_layout.o \
	src/worker/shared.o \
	src/worker/slot_commands.o \
	src/worker/slot_functions.o \
	src/worker/sql.o \
	src/worker/stop_patience.o \
	src/worker/sync_report.o \
	src/worker/synchronous.o \
	src/worker/table_sync.o \
	src/worker/wal_sent.o \
	src/worker/walsender.o

WORKER_OBJS = $(filter-out $(STUB_OBJS),$(call folder,worker)) src/worker/server_layout.o

# The simulator, and what it links of what ships; the rest it replaces.
SIM_OBJS = $(filter-out src/sim/replay.o,$(call folder,sim)) src/sim/main.o
SIM_SHIPPED_OBJS = $(BASE_OBJS) $(CLUSTER_OBJS) $(HA_OBJS) $(CONFIG_OBJS) \
	src/postgres/divergence.o \
	src/postgres/history_rules.o \
	src/dcs/calls.o \
	src/dcs/dcs.o \
	src/dcs/expiry.o \
	src/dcs/follower.o \
	src/dcs/link.o \
	src/dcs/operation.o \
	src/dcs/session.o \
	$(filter-out src/node/channel.o src/node/health_watch.o,$(NODE_OBJS)) \
	src/rest/calls.o \
	src/rest/documents.o \
	src/rest/facts.o \
	src/rest/restart.o

# The engine alone, fed from the record of a real node.
REPLAY_OBJS = src/sim/replay.o $(BASE_OBJS) $(CLUSTER_OBJS) $(HA_OBJS) \
	src/node/postgres_json.o \
	src/node/trace_json.o

PURE_OBJS   = $(CLUSTER_OBJS) $(HA_OBJS)
SHARED_OBJS = $(BASE_OBJS) $(PURE_OBJS) $(CONFIG_OBJS) $(POSTGRES_OBJS) $(DCS_OBJS) $(NODE_OBJS)
LIBRARY_OBJS = $(SHARED_OBJS) $(REST_OBJS) $(SUPERVISOR_OBJS) $(STORE_OBJS) $(CTL_OBJS)
MAIN_OBJS   = $(SUPERVISOR_MAIN) $(STORE_MAIN) $(CTL_MAIN)


# ---------------------------------------------------------------------------
# Flags

MODULES_USED = jansson yaml-0.1 libcurl libcares libevent libevent_openssl openssl libpq
OUR_CPPFLAGS = -D_GNU_SOURCE -Isrc $(shell $(PKG_CONFIG) --cflags $(MODULES_USED) 2>/dev/null)
OUR_CFLAGS   = -std=gnu11 -O2 -g -Wall -Wextra $(WERROR) $(CFLAGS)
# sim/memo.c stands before member_read(), sim/wire.c before link_submit(); calls into a shared
# jansson would cost 5 %
SIM_LIBS     = -Wl,--wrap=member_read -Wl,--wrap=link_submit $(STATIC_JANSSON) -lyaml -lm
PROGRAM_LIBS = -ljansson -lyaml -lcurl -lcares -levent -levent_openssl -lssl -lcrypto -lpq -lm

ifneq ($(SANITIZE),)
SANITIZE_FLAGS = -O1 -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all
OUR_CFLAGS  += $(SANITIZE_FLAGS)
OUR_LDFLAGS  = -fsanitize=address,undefined
endif

SERVER_INCLUDE = $(shell $(PG_CONFIG) --includedir-server)
SERVER_CFLAGS  = -fPIC -fno-strict-aliasing -fwrapv -Wno-unused-parameter -Wno-sign-compare \
                 -Wno-missing-field-initializers -Wno-ignored-attributes
# jansson is linked statically: the server exports symbols of the same names
STATIC_JANSSON = $(shell $(PKG_CONFIG) --variable=libdir jansson)/libjansson.a

UNIT_SOURCES  = $(wildcard test/*/test_*.c)
UNIT_PROGRAMS = $(UNIT_SOURCES:%.c=$(BUILD)/%)

objects = $(addprefix $(COMMON)/,$(1))
worker_objects = $(addprefix $(BUILD)/pic/,$(WORKER_OBJS)) $(addprefix $(COMMON)/,$(SHARED_OBJS))

export PG_CONFIG BUILD CLANG WERROR
.DELETE_ON_ERROR:
.SECONDARY:
.PHONY: pictures kubernetes bench-stores all modules programs install install-modules install-programs uninstall deb deb-check dist clean unit sanitize pure layering headers lint symbols \
	store regress tap tap-sanitized other-servers experimental major-upgrades mixed-releases \
	fuzz fuzz-node soak compatibility check bench bench-quick bench-many demo demo-stop docs unit-programs clang lists FORCE \
	test-programs sanitized-programs sim sim-replay sim-check sim-mutants sim-patches sim-regressions sim-digests

all: modules programs
modules: $(BUILD)/patroni_bgw.so $(BUILD)/patroni_worker.so
programs: $(BUILD)/patroni_supervisor $(BUILD)/patroni_store $(BUILD)/patroni_ctl

# ---------------------------------------------------------------------------
# Building

# One object serves both the programs and patroni_worker.so.
$(COMMON)/%.o: %.c Makefile
	@mkdir -p '$(@D)'
	$(CC) $(OUR_CPPFLAGS) $(OUR_CFLAGS) -fPIC -fno-semantic-interposition -MMD -MP -c -o $@ $<

# Which server the modules are for: "make install" with another PG_CONFIG than "make" builds them again.
$(BUILD)/server: FORCE
	@mkdir -p '$(BUILD)'
	@$(PG_CONFIG) --version --includedir-server > $@.new
	@if cmp -s $@.new $@; then rm $@.new; else mv $@.new $@; fi

$(BUILD)/pic/src/worker/%.o: src/worker/%.c Makefile $(BUILD)/server
	@mkdir -p '$(@D)'
	$(CC) $(OUR_CPPFLAGS) -I$(SERVER_INCLUDE) $(OUR_CFLAGS) $(SERVER_CFLAGS) -MMD -MP -c -o $@ $<

$(COMMON)/src/rest/page.o: src/rest/page.html

$(BUILD)/libpatroni.a: $(call objects,$(LIBRARY_OBJS))
	rm -f $@
	$(AR) rcs $@ $^

$(BUILD)/patroni_supervisor: $(call objects,$(SUPERVISOR_MAIN)) $(BUILD)/libpatroni.a
	$(CC) $(OUR_CFLAGS) $(OUR_LDFLAGS) $(LDFLAGS) -o $@ $^ $(PROGRAM_LIBS)

$(BUILD)/patroni_store: $(call objects,$(STORE_MAIN)) $(BUILD)/libpatroni.a
	$(CC) $(OUR_CFLAGS) $(OUR_LDFLAGS) $(LDFLAGS) -o $@ $^ $(PROGRAM_LIBS)

$(BUILD)/patroni_ctl: $(call objects,$(CTL_MAIN)) $(BUILD)/libpatroni.a
	$(CC) $(OUR_CFLAGS) $(OUR_LDFLAGS) $(LDFLAGS) -o $@ $^ $(PROGRAM_LIBS)

$(BUILD)/patroni_sim: $(call objects,$(SIM_OBJS) $(SIM_SHIPPED_OBJS))
	$(CC) $(OUR_CFLAGS) $(OUR_LDFLAGS) $(LDFLAGS) -o $@ $^ $(SIM_LIBS)

$(BUILD)/patroni_replay: $(call objects,$(REPLAY_OBJS))
	$(CC) $(OUR_CFLAGS) $(OUR_LDFLAGS) $(LDFLAGS) -o $@ $^ -ljansson

$(BUILD)/store_contract: test/dcs/store_contract.c test/dcs/contract.h $(BUILD)/libpatroni.a
	$(CC) $(OUR_CPPFLAGS) $(OUR_CFLAGS) $(OUR_LDFLAGS) $(LDFLAGS) -o $@ $(filter-out %.h,$^) $(PROGRAM_LIBS)

$(BUILD)/many_clusters: bench/many_clusters.c $(BUILD)/libpatroni.a
	$(CC) $(OUR_CPPFLAGS) $(OUR_CFLAGS) $(OUR_LDFLAGS) $(LDFLAGS) -o $@ $^ $(PROGRAM_LIBS)

$(BUILD)/patroni_worker.so: $(worker_objects) src/worker/patroni_worker.map
	$(CC) $(OUR_CFLAGS) $(LDFLAGS) -shared -o $@ $(filter %.o,$^) \
		-Wl,--version-script=src/worker/patroni_worker.map \
		-Wl,-Bsymbolic -Wl,--exclude-libs,ALL -Wl,--wrap=stdin $(STATIC_JANSSON) -lyaml -lcurl -lcares -lpq -lssl -lcrypto -lm

# The stub: PGXS in a directory of its own, sources found by a relative VPATH.
$(BUILD)/patroni_bgw.so: $(BUILD)/server FORCE
	@mkdir -p '$(BUILD)/pgxs/src/base' '$(BUILD)/pgxs/src/ha' '$(BUILD)/pgxs/src/node' \
		'$(BUILD)/pgxs/src/postgres' '$(BUILD)/pgxs/src/worker'
	@+$(MAKE) --no-print-directory -C '$(BUILD)/pgxs' -f '$(UP)/scripts/pgxs.mk' \
		VPATH='$(UP)' STUB_OBJS='$(STUB_OBJS)' CC='$(CC)' $(if $(SANITIZE),COPT='$(SANITIZE_FLAGS)') patroni_bgw.so
	@cmp -s '$(BUILD)/pgxs/patroni_bgw.so' $@ || cp '$(BUILD)/pgxs/patroni_bgw.so' $@

# The way back from $(BUILD)/pgxs: one ".." for each component of a relative path.
empty =
space = $(empty) $(empty)
UP = $(if $(filter /%,$(BUILD)),$(CURDIR),$(subst $(space),/,$(patsubst %,..,$(subst /,$(space),$(BUILD)/pgxs))))

# ---------------------------------------------------------------------------
# Installing

PKGLIBDIR = $(shell $(PG_CONFIG) --pkglibdir)
SHAREDIR  = $(shell $(PG_CONFIG) --sharedir)
MAJOR     = $(shell $(PG_CONFIG) --version | sed 's/^PostgreSQL \([0-9]*\).*/\1/')

install: install-modules install-programs

install-modules: modules
	$(INSTALL) -d '$(DESTDIR)$(PKGLIBDIR)' '$(DESTDIR)$(SHAREDIR)/extension'
	$(INSTALL) -m 755 $(BUILD)/patroni_bgw.so $(BUILD)/patroni_worker.so '$(DESTDIR)$(PKGLIBDIR)'
	$(INSTALL) -m 644 extension/*.sql patroni_bgw.control '$(DESTDIR)$(SHAREDIR)/extension'

install-programs: programs $(BUILD)/patroni.yml.5 $(BUILD)/patroni_supervisor.1 $(BUILD)/patroni_store.1 $(BUILD)/patroni_ctl.1
	$(INSTALL) -d '$(DESTDIR)$(BINDIR)' '$(DESTDIR)$(UNITDIR)' '$(DESTDIR)$(SYSCONFDIR)' '$(DESTDIR)$(DOCDIR)/docs/internals' \
		'$(DESTDIR)$(DOCDIR)/examples' '$(DESTDIR)$(BASHDIR)' '$(DESTDIR)$(MANDIR)/man1'
	$(INSTALL) -m 755 $(BUILD)/patroni_supervisor $(BUILD)/patroni_store $(BUILD)/patroni_ctl '$(DESTDIR)$(BINDIR)'
	$(INSTALL) -m 644 $(BUILD)/patroni_supervisor.1 $(BUILD)/patroni_store.1 $(BUILD)/patroni_ctl.1 '$(DESTDIR)$(MANDIR)/man1'
	$(INSTALL) -m 644 src/ctl/patroni_ctl.bash '$(DESTDIR)$(BASHDIR)/patroni_ctl'
	$(INSTALL) -D -m 644 src/ctl/patroni_ctl.zsh '$(DESTDIR)$(ZSHDIR)/_patroni_ctl'
	$(INSTALL) -D -m 644 src/ctl/patroni_ctl.fish '$(DESTDIR)$(FISHDIR)/patroni_ctl.fish'
	$(INSTALL) -D -m 644 $(BUILD)/patroni.yml.5 '$(DESTDIR)$(MANDIR)/man5/patroni.yml.5'
	scripts/link-patronictl.sh '$(PATRONICTL)' '$(DESTDIR)$(BINDIR)' '$(DESTDIR)$(BASHDIR)' '$(DESTDIR)'
	for unit in patroni_supervisor@.service patroni_store@.service; do \
		sed 's,@BINDIR@,$(BINDIR),g; s,@SYSCONFDIR@,$(SYSCONFDIR),g; s,@DOCDIR@,$(DOCDIR),g' systemd/$$unit > $(BUILD)/$$unit && \
		$(INSTALL) -m 644 $(BUILD)/$$unit '$(DESTDIR)$(UNITDIR)' || exit; \
	done
	# the sample has the server's own directories
	sed 's,/usr/lib/postgresql/15/bin,$(shell $(PG_CONFIG) --bindir),; s,/postgresql/15/,/postgresql/$(MAJOR)/,' \
		examples/patroni.yml > $(BUILD)/patroni.yml.sample
	$(INSTALL) -m 644 $(BUILD)/patroni.yml.sample '$(DESTDIR)$(SYSCONFDIR)'
	$(INSTALL) -m 644 README.md CHANGELOG.md LICENSE '$(DESTDIR)$(DOCDIR)'
	$(INSTALL) -m 644 $(wildcard docs/*.md docs/*.svg docs/*.png) '$(DESTDIR)$(DOCDIR)/docs'
	$(INSTALL) -m 644 $(wildcard docs/internals/*.md docs/internals/*.svg) '$(DESTDIR)$(DOCDIR)/docs/internals'
	$(INSTALL) -m 644 $(wildcard examples/*) '$(DESTDIR)$(DOCDIR)/examples'

$(BUILD)/patroni_supervisor.1: $(BUILD)/patroni_supervisor scripts/man.sh
	scripts/man.sh $< 1 'run one member of a PostgreSQL high availability cluster' > $@

$(BUILD)/patroni.yml.5: scripts/man-configuration.sh docs/configuration.md
	@mkdir -p '$(@D)'
	$^ > $@

# After a change of docs/*.dot; wants Graphviz.
pictures:
	for text in docs/*.dot docs/internals/*.dot; do \
		dot -Tsvg -Nshape=box -Gfontname=sans -Nfontname=sans -Efontname=sans -Glabeljust=l -Nfontsize=11 -Efontsize=10 -o $${text%.dot}.svg $$text || exit; \
	done

$(BUILD)/patroni_store.1: $(BUILD)/patroni_store scripts/man.sh
	scripts/man.sh $< 1 'run one server of the store of a PostgreSQL high availability cluster' > $@

$(BUILD)/patroni_ctl.1: $(BUILD)/patroni_ctl scripts/man.sh
	scripts/man.sh $< 1 'look after a PostgreSQL high availability cluster' > $@

uninstall:
	rm -f '$(DESTDIR)$(PKGLIBDIR)/patroni_bgw.so' '$(DESTDIR)$(PKGLIBDIR)/patroni_worker.so'
	rm -f '$(DESTDIR)$(SHAREDIR)/extension/patroni_bgw.control' \
		$(patsubst extension/%,'$(DESTDIR)$(SHAREDIR)/extension/%',$(wildcard extension/*.sql))
	rm -f '$(DESTDIR)$(BINDIR)/patroni_supervisor' '$(DESTDIR)$(UNITDIR)/patroni_supervisor@.service'
	scripts/link-patronictl.sh remove '$(DESTDIR)$(BINDIR)' '$(DESTDIR)$(BASHDIR)'
	rm -f '$(DESTDIR)$(BINDIR)/patroni_store' '$(DESTDIR)$(UNITDIR)/patroni_store@.service' '$(DESTDIR)$(MANDIR)/man1/patroni_store.1'
	rm -f '$(DESTDIR)$(BINDIR)/patroni_ctl' '$(DESTDIR)$(BASHDIR)/patroni_ctl'
	rm -f '$(DESTDIR)$(ZSHDIR)/_patroni_ctl' '$(DESTDIR)$(FISHDIR)/patroni_ctl.fish' '$(DESTDIR)$(MANDIR)/man5/patroni.yml.5'
	rm -f '$(DESTDIR)$(MANDIR)/man1/patroni_supervisor.1' '$(DESTDIR)$(MANDIR)/man1/patroni_ctl.1'
	rm -f '$(DESTDIR)$(SYSCONFDIR)/patroni.yml.sample'
	rm -rf '$(DESTDIR)$(DOCDIR)'

# ---------------------------------------------------------------------------
# Packages

deb:
	@scripts/deb.sh

# What only it can find: a step of docs/install.md that fails on a bare Debian, a file that a removed package leaves.
deb-check: deb
	@scripts/check-deb.sh

# Of what is committed.
dist:
	@scripts/dist.sh

clean:
	rm -rf '$(BUILD)'

# ---------------------------------------------------------------------------
# Testing.  With TALLY=file each target appends "passed failed what" to it.

$(BUILD)/test/%: test/%.c $(BUILD)/libpatroni.a
	@mkdir -p '$(@D)'
	$(CC) $(OUR_CPPFLAGS) -Itest $(OUR_CFLAGS) -Wno-format-truncation $(OUR_LDFLAGS) -MMD -MP -MF $@.d -o $@ $< \
		$(BUILD)/libpatroni.a -lcmocka $(PROGRAM_LIBS)

unit-programs: $(UNIT_PROGRAMS)

# All that later parts of "make check" run, and the benchmark, which nothing else would keep building.
test-programs: unit-programs sanitized-programs $(BUILD)/many_clusters

sanitized-programs:
	@+$(MAKE) --no-print-directory BUILD='$(BUILD)/sanitize' SANITIZE=yes \
		'$(BUILD)/sanitize/patroni_supervisor' '$(BUILD)/sanitize/patroni_ctl' unit-programs

# What only it can find: a function that does not do what its comment says.
unit: $(UNIT_PROGRAMS)
	@scripts/unit.sh $(UNIT_PROGRAMS)

# What only it can find: memory and arithmetic errors that happen to work.
sanitize: sanitized-programs
	@+$(MAKE) --no-print-directory BUILD='$(BUILD)/sanitize' SANITIZE=yes unit

# The same requests as in the unit test test_fuzz, only more: FUZZ_REQUESTS=n FUZZ_SEED=x
fuzz:
	@+$(MAKE) --no-print-directory -s BUILD='$(BUILD)/sanitize' SANITIZE=yes '$(BUILD)/sanitize/test/rest/test_fuzz'
	@TESTS=fuzz FUZZ_REQUESTS=$(or $(FUZZ_REQUESTS),50000) FUZZ_SEED=$(or $(FUZZ_SEED),1) \
		scripts/unit.sh '$(BUILD)/sanitize/test/rest/test_fuzz'

# What only it can find: memory errors of a whole supervisor under 100,000 malformed requests.
fuzz-node: all
	@+$(MAKE) --no-print-directory -s BUILD='$(BUILD)/sanitize' SANITIZE=yes '$(BUILD)/sanitize/patroni_supervisor'
	@STAGE_SUPERVISOR='$(BUILD)/sanitize/patroni_supervisor' FUZZ_REQUESTS=$(or $(FUZZ_REQUESTS),100000) \
		scripts/tap.sh t/063_fuzz.pl

# Write down what the test has found: docs/internals/compatibility.md
compatibility: all
	@file=$$(mktemp) && chmod 666 "$$file" && PATRONI_TEST_ALL_STATES=yes PATRONI_WRITE_COMPATIBILITY="$$file" scripts/tap.sh t/087_compatibility.pl && \
		cp "$$file" docs/internals/compatibility.md; status=$$?; rm -f "$$file"; exit $$status

# What only it can find: the engine reaching for a clock, a socket or a file.
pure: $(call objects,$(PURE_OBJS))
	@scripts/pure.sh $(call objects,$(PURE_OBJS)) -- $(PURE_OBJS:.o=.c)

# What only it can find: an include that points upwards, a file no list names.
layering:
	@scripts/layering.sh $(LIBRARY_OBJS) $(MAIN_OBJS) $(STUB_OBJS) $(WORKER_OBJS) $(SIM_OBJS) src/sim/replay.o

# What only it can find: a header that needs another one included before it.
headers:
	@scripts/headers.sh

# What only it can find: a new file that looks otherwise than the others, or a slip that compilers let through.
lint:
	@scripts/lint.sh

# What only it can find: a name in our libraries that the server has as well.
symbols: $(BUILD)/patroni_worker.so $(BUILD)/patroni_bgw.so
	@scripts/tally.sh symbols test/check_symbols.sh $(BUILD)/patroni_worker.so $(BUILD)/patroni_bgw.so

# What only it can find: a real etcd that answers otherwise than we think.
store: $(BUILD)/test/dcs/live_etcd3 $(BUILD)/test/dcs/live_frozen
	@TESTS=store scripts/unit.sh test/dcs/live_etcd3.sh test/dcs/live_frozen.sh

# What only it can find: what SQL shows and refuses on a real server.
regress: all
	@scripts/regress.sh

# What only it can find: failover, restart and fencing on real servers and a real store.
tap: all $(BUILD)/patroni_replay $(BUILD)/store_contract
	@scripts/tap.sh $(PROVE_TESTS)

# What only it can find: a member that does not recover from a real fault, or from two in a row.
# It installs the packages that it needs and builds by itself.
soak:
	@+test/soak/soak.pl $(if $(SEED),--seed '$(SEED)') $(if $(MINUTES),--minutes '$(MINUTES)') \
		$(if $(MODE),--mode '$(MODE)') $(SOAK_OPTIONS)

# Us and Patroni on each store; most of an hour.
bench-stores: all
	@scripts/test-store.sh kube-apiserver kubernetes-server
	@TAP_TIMEOUT=0 scripts/tap.sh t/stores.bench

# What only it can find: an API server of Kubernetes that answers otherwise than we think.
kubernetes: all $(BUILD)/store_contract
	@scripts/test-store.sh kube-apiserver kubernetes-server
	@test -e '$(BUILD)/stores/kube-apiserver' && scripts/tap.sh t/203_kubernetes.pl t/208_kubernetes_bypass.pl

# What only it can find: a server of another major version that differs where we build on it.
# OTHER_TESTS: what has to do with the server itself.
OTHER_TESTS = t/010_fence.pl t/021_switchover.pl t/022_crash.pl t/043_cancelled_commit.pl t/051_slots.pl \
	t/098_wal_end.pl t/121_consumers.pl t/122_fenced_subscriber.pl t/123_table_sync.pl t/130_fence_functions.pl \
	t/132_fence_elsewhere.pl t/190_failover_slots.pl t/191_frozen_standby.pl
other-servers: other-server-15 other-server-16 other-server-17 other-server-18
other-server-16: OTHER_TESTS =
other-server-%: all $(BUILD)/patroni_replay $(BUILD)/test/config/test_parameters
	@+scripts/other-server.sh $* $(OTHER_TESTS)

# The same on PostgreSQL 19, in a Debian of its own; wants root, and minutes more at the first time.
experimental:
	@scripts/experimental.sh

# What only it can find: a step of docs/upgrade.md that fails or loses data, from one major release of PostgreSQL to another.
# 15.18, as later ones write what 17.10 cannot read: a new server has to be as recent as the old one
UPGRADES = 15.18-17 17-18
major-upgrades: all $(BUILD)/patroni_replay
	@+scripts/major-upgrades.sh $(UPGRADES)

# What only it can find: a change of leader in which members of an earlier release and of this one misunderstand each other.
RUNS = 20
mixed-releases: all $(BUILD)/patroni_replay
	@RUNS='$(RUNS)' scripts/tap.sh t/183_mixed_upgrade.pl t/294_mixed_1_1.pl

# What only it can find: memory errors of supervisor and worker while servers, networks and stores fail.
tap-sanitized:
	@+$(MAKE) --no-print-directory -s BUILD='$(BUILD)/sanitize' SANITIZE=yes all '$(BUILD)/sanitize/patroni_replay' '$(BUILD)/sanitize/store_contract'
	@$(CC) -shared -fPIC -Wl,-z,initfirst -o '$(BUILD)/sanitize/sanitizer_first.so' test/tools/sanitizer_first.c
	@BUILD='$(BUILD)/sanitize' SANITIZER_LIBRARIES="$$($(CC) -print-file-name=libasan.so) $$($(CC) -print-file-name=libubsan.so)" \
		ASAN_OPTIONS=detect_leaks=0:abort_on_error=1 UBSAN_OPTIONS=print_stacktrace=1 scripts/tap.sh $(PROVE_TESTS)

# What only it can find: what clang warns of and gcc does not.
clang:
	@+scripts/tally.sh clang $(MAKE) --no-print-directory -s BUILD='$(BUILD)/clang' CC='$(CLANG)' \
		'$(BUILD)/clang/patroni_worker.so' '$(BUILD)/clang/patroni_supervisor' \
		'$(BUILD)/clang/patroni_store' '$(BUILD)/clang/patroni_ctl'

# ---------------------------------------------------------------------------
# The simulator: docs/internals/simulator.md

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

check:
	@+scripts/check.sh

# BENCH_OPTIONS: bench/bench.pl --help
bench: all
	@bench/bench.pl --runs 20 --rounds 4 --results bench/results/benchmarks.json --report docs/internals $(BENCH_OPTIONS)

bench-quick: all
	@bench/bench.pl --quick --results bench/results/quick.json $(BENCH_OPTIONS)

# MANY: what bench/many_clusters.sh shall measure, if not all; --help says how
bench-many: $(BUILD)/many_clusters
	@RESULTS=bench/results/many_clusters.json bench/many_clusters.sh $(MANY)
	@bench/bench.pl --report-only --results bench/results/benchmarks.json --report docs/internals

# installs what is missing and builds by itself, as "make check" does
demo:
	@scripts/demo.sh start

demo-stop:
	@scripts/demo.sh stop

docs: $(BUILD)/test/docs/test_decisions
	$< --print > docs/internals/decisions.md

-include $(patsubst %.o,%.d,$(call objects,$(LIBRARY_OBJS) $(MAIN_OBJS) $(SIM_OBJS) src/sim/replay.o) \
	$(worker_objects)) $(addsuffix .d,$(UNIT_PROGRAMS))
