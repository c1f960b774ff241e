# Installation and packages.
#
#   make install    PG_CONFIG, PREFIX and DESTDIR choose where; PATRONICTL=yes also installs
#                   patroni_ctl as patronictl unless that exists.  Its parts are
#                   install-modules (for one server) and install-programs
#   make install-compat   add Patroni's names: patroni, patronictl, patroni.service and patroni@.service
#   make html       the manual with navigation and search, in $(BUILD)/html; install-html installs it
#   make uninstall
#   make deb        Debian packages for every installed major version of PostgreSQL, in $(BUILD)
#   make repo       a signed apt repository with them, in $(BUILD)/repo; see scripts/repo.sh
#   make deb-check  install them on fresh Debian systems, follow the README, restore a backup and replace Patroni, as root
#   make image-check   build examples/Containerfile and run it, alone and in pods, as root
#   make rpm        RPM packages for the server of PG_CONFIG, in $(BUILD)
#   make arm64-check   cross-build for arm64 and run the unit tests under QEMU
#   make dist       the archive for PGXN, in $(BUILD)

.PHONY: check-running install install-modules install-programs install-compat html install-html uninstall deb repo deb-check image-check rpm arm64-check dist

PKGLIBDIR = $(shell $(PG_CONFIG) --pkglibdir)
SHAREDIR  = $(shell $(PG_CONFIG) --sharedir)
MAJOR     = $(shell $(PG_CONFIG) --version | sed 's/^PostgreSQL \([0-9]*\).*/\1/')
UNITS     = $(notdir $(wildcard systemd/*))
# for patroni.yml.sample
SERVER_BINDIR = $(shell $(PG_CONFIG) --bindir)
SERVER_HOME   = /var/lib/postgresql

install: install-modules install-programs

check-running:
	@[ -n '$(DESTDIR)' ] || scripts/check-running.sh

install-modules: check-running modules
	$(INSTALL) -d '$(DESTDIR)$(PKGLIBDIR)' '$(DESTDIR)$(SHAREDIR)/extension'
	$(INSTALL) -m 755 $(BUILD)/patroni_bgw.so $(BUILD)/patroni_worker.so '$(DESTDIR)$(PKGLIBDIR)'
	$(INSTALL) -m 644 extension/*.sql patroni_bgw.control '$(DESTDIR)$(SHAREDIR)/extension'

install-programs: check-running programs $(BUILD)/patroni.yml.5 $(BUILD)/patroni_supervisor.1 $(BUILD)/patroni_store.1 $(BUILD)/patroni_ctl.1
	$(INSTALL) -d '$(DESTDIR)$(BINDIR)' '$(DESTDIR)$(UNITDIR)' '$(DESTDIR)$(SYSCONFDIR)' '$(DESTDIR)$(DOCDIR)/docs/internals' \
		'$(DESTDIR)$(DOCDIR)/examples' '$(DESTDIR)$(BASHDIR)' '$(DESTDIR)$(MANDIR)/man1'
	$(INSTALL) -m 755 $(BUILD)/patroni_supervisor $(BUILD)/patroni_store $(BUILD)/patroni_ctl '$(DESTDIR)$(BINDIR)'
	$(INSTALL) -m 644 $(BUILD)/patroni_supervisor.1 $(BUILD)/patroni_store.1 $(BUILD)/patroni_ctl.1 '$(DESTDIR)$(MANDIR)/man1'
	$(INSTALL) -m 644 src/ctl/patroni_ctl.bash '$(DESTDIR)$(BASHDIR)/patroni_ctl'
	$(INSTALL) -D -m 644 src/ctl/patroni_ctl.zsh '$(DESTDIR)$(ZSHDIR)/_patroni_ctl'
	$(INSTALL) -D -m 644 src/ctl/patroni_ctl.fish '$(DESTDIR)$(FISHDIR)/patroni_ctl.fish'
	$(INSTALL) -D -m 644 $(BUILD)/patroni.yml.5 '$(DESTDIR)$(MANDIR)/man5/patroni.yml.5'
	scripts/link-patronictl.sh '$(PATRONICTL)' '$(DESTDIR)$(BINDIR)' '$(DESTDIR)$(BASHDIR)' '$(DESTDIR)'
	for unit in $(UNITS); do \
		sed 's,@BINDIR@,$(BINDIR),g; s,@SYSCONFDIR@,$(SYSCONFDIR),g; s,@DOCDIR@,$(DOCDIR),g' systemd/$$unit > $(BUILD)/$$unit && \
		$(INSTALL) -m 644 $(BUILD)/$$unit '$(DESTDIR)$(UNITDIR)' || exit; \
	done
	# the sample has the server's own directories
	sed 's,/usr/lib/postgresql/15/bin,$(SERVER_BINDIR),; s,/postgresql/15/,/postgresql/$(MAJOR)/,; s,/var/lib/postgresql,$(SERVER_HOME),' \
		examples/patroni.yml > $(BUILD)/patroni.yml.sample
	$(INSTALL) -m 644 $(BUILD)/patroni.yml.sample '$(DESTDIR)$(SYSCONFDIR)'
	$(INSTALL) -m 644 README.md CHANGELOG.md CONTRIBUTING.md LICENSE '$(DESTDIR)$(DOCDIR)'
	$(INSTALL) -m 644 $(wildcard docs/*.md docs/*.svg docs/*.png) '$(DESTDIR)$(DOCDIR)/docs'
	$(INSTALL) -D -m 644 -t '$(DESTDIR)$(DOCDIR)/docs/reference' $(wildcard docs/reference/*.md)
	$(INSTALL) -m 644 $(wildcard docs/internals/*.md docs/internals/*.svg) '$(DESTDIR)$(DOCDIR)/docs/internals'
	$(INSTALL) -m 644 $(wildcard examples/*) '$(DESTDIR)$(DOCDIR)/examples'

# What only it can find: a page that Sphinx cannot render, a broken link in the result.
html:
	@scripts/install-deps.sh html
	@rm -rf '$(BUILD)/html'
	@scripts/tally.sh 'the manual in $(BUILD)/html' scripts/manual.py '$(BUILD)/html' "$$(scripts/version.sh)"

install-html: html
	$(INSTALL) -d '$(DESTDIR)$(DOCDIR)'
	cp -R '$(BUILD)/html' '$(DESTDIR)$(DOCDIR)'
	chmod -R u=rwX,go=rX '$(DESTDIR)$(DOCDIR)/html'

# The file of patroni.service: that of Debian's package.
PATRONI_CONFIG = /etc/patroni/config.yml
# Where the files of Debian's pg_createconfig_patroni look for their methods; empty: nowhere.
DEBIAN_METHODS = $(if $(wildcard /etc/debian_version),/usr/share/patroni)
owns_methods   = [ -n '$(DEBIAN_METHODS)' ] && { [ ! -e '$(DESTDIR)$(DEBIAN_METHODS)/pg_clonecluster_patroni' ] || \
	[ -L '$(DESTDIR)$(DEBIAN_METHODS)/pg_clonecluster_patroni' ]; }
COMPAT_UNITS   = '$(DESTDIR)$(UNITDIR)/patroni.service' '$(DESTDIR)$(UNITDIR)/patroni@.service'
has_compat     = [ "$$(readlink '$(DESTDIR)$(BINDIR)/patroni')" = patroni_supervisor ]
compat_unit    = compat/unit.sh '$(2)' '$(3)' | sed 's,@BINDIR@,$(BINDIR),; s,@DOCDIR@,$(DOCDIR),' | \
	$(INSTALL) -D -m 644 /dev/stdin '$(DESTDIR)$(UNITDIR)/$(1)'

install-compat:
	@[ ! -e '$(DESTDIR)$(BINDIR)/patroni' ] || $(has_compat) || { echo '$(DESTDIR)$(BINDIR)/patroni exists: remove Patroni first' >&2; exit 1; }
	$(INSTALL) -d '$(DESTDIR)$(BINDIR)' '$(DESTDIR)$(BASHDIR)' '$(DESTDIR)$(MANDIR)/man1' '$(DESTDIR)$(dir $(PATRONI_CONFIG))'
	ln -sf patroni_supervisor '$(DESTDIR)$(BINDIR)/patroni'
	scripts/link-patronictl.sh yes '$(DESTDIR)$(BINDIR)' '$(DESTDIR)$(BASHDIR)' '$(DESTDIR)'
	echo .so man1/patroni_supervisor.1 > '$(DESTDIR)$(MANDIR)/man1/patroni.1'
	echo .so man1/patroni_ctl.1 > '$(DESTDIR)$(MANDIR)/man1/patronictl.1'
	$(call compat_unit,patroni.service,$(PATRONI_CONFIG),/etc/patroni_env.conf)
	$(call compat_unit,patroni@.service,/etc/patroni/%i.yml,/etc/patroni/env.conf)
	for unit in $(COMPAT_UNITS); do compat/unit.sh | $(INSTALL) -D -m 644 /dev/stdin "$$unit.d/10-patroni-bgw.conf" || exit; done
	if $(owns_methods); then \
		$(INSTALL) -D -m 755 compat/debian-cluster.sh '$(DESTDIR)$(DEBIAN_METHODS)/pg_createcluster_patroni' && \
		ln -sf pg_createcluster_patroni '$(DESTDIR)$(DEBIAN_METHODS)/pg_clonecluster_patroni'; \
	fi

$(BUILD)/patroni_supervisor.1: $(BUILD)/patroni_supervisor src/supervisor/patroni_supervisor.man scripts/man.sh
	scripts/man.sh $< $(word 2,$^) 'run one member of a PostgreSQL high availability cluster' > $@

$(BUILD)/patroni.yml.5: scripts/man-configuration.sh docs/reference/configuration.md
	@mkdir -p '$(@D)'
	$^ > $@

$(BUILD)/patroni_store.1: $(BUILD)/patroni_store src/store/patroni_store.man scripts/man.sh
	scripts/man.sh $< $(word 2,$^) 'run one server of the built-in DCS of a PostgreSQL high availability cluster' > $@

$(BUILD)/patroni_ctl.1: $(BUILD)/patroni_ctl src/ctl/patroni_ctl.man scripts/man.sh
	scripts/man.sh $< $(word 2,$^) 'manage a PostgreSQL high availability cluster' > $@

uninstall:
	if $(has_compat); then \
		rm -f '$(DESTDIR)$(BINDIR)/patroni' '$(DESTDIR)$(MANDIR)/man1/patroni.1' '$(DESTDIR)$(MANDIR)/man1/patronictl.1'; \
		for unit in $(COMPAT_UNITS); do rm -f "$$unit" "$$unit.d/10-patroni-bgw.conf"; done; \
		if $(owns_methods); then rm -f '$(DESTDIR)$(DEBIAN_METHODS)'/pg_createcluster_patroni '$(DESTDIR)$(DEBIAN_METHODS)'/pg_clonecluster_patroni; fi; \
	fi
	rm -f '$(DESTDIR)$(PKGLIBDIR)/patroni_bgw.so' '$(DESTDIR)$(PKGLIBDIR)/patroni_worker.so'
	rm -f '$(DESTDIR)$(SHAREDIR)/extension/patroni_bgw.control' \
		$(patsubst extension/%,'$(DESTDIR)$(SHAREDIR)/extension/%',$(wildcard extension/*.sql))
	rm -f '$(DESTDIR)$(BINDIR)/patroni_supervisor' $(UNITS:%='$(DESTDIR)$(UNITDIR)/%')
	scripts/link-patronictl.sh remove '$(DESTDIR)$(BINDIR)' '$(DESTDIR)$(BASHDIR)'
	rm -f '$(DESTDIR)$(BINDIR)/patroni_store' '$(DESTDIR)$(MANDIR)/man1/patroni_store.1'
	rm -f '$(DESTDIR)$(BINDIR)/patroni_ctl' '$(DESTDIR)$(BASHDIR)/patroni_ctl'
	rm -f '$(DESTDIR)$(ZSHDIR)/_patroni_ctl' '$(DESTDIR)$(FISHDIR)/patroni_ctl.fish' '$(DESTDIR)$(MANDIR)/man5/patroni.yml.5'
	rm -f '$(DESTDIR)$(MANDIR)/man1/patroni_supervisor.1' '$(DESTDIR)$(MANDIR)/man1/patroni_ctl.1'
	rm -f '$(DESTDIR)$(SYSCONFDIR)/patroni.yml.sample'
	rm -rf '$(DESTDIR)$(DOCDIR)'

# ---------------------------------------------------------------------------
# Packages

deb:
	@scripts/deb.sh

repo: deb
	@scripts/repo.sh

# What only it can find: a step of docs/install.md that fails on a bare Debian, a file that a removed package leaves.
deb-check: deb
	@scripts/check-deb.sh

# What only it can find: a program or a directory that a member needs and the image lacks.
image-check: deb test-build
	@+scripts/check-image.sh

rpm:
	@scripts/rpm.sh

# What only it can find: code that relies on a signed char or on instructions of x86.
arm64-check:
	@+scripts/cross-arm64.sh

# Of what is committed.
dist:
	@scripts/dist.sh
