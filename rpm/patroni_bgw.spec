# Packages in the layout of the PostgreSQL project's repository (yum.postgresql.org).
# "make rpm" builds them from the work tree; by hand, from patroni_bgw-VERSION.tar.gz:
#   rpmbuild -bb --define 'pgmajorversion 17' patroni_bgw.spec
%{!?pgmajorversion:%global pgmajorversion 18}
%{!?pginstdir:%global pginstdir /usr/pgsql-%{pgmajorversion}}
%{!?pg_config:%global pg_config %{pginstdir}/bin/pg_config}
%{!?_unitdir:%global _unitdir /usr/lib/systemd/system}
# The web UI is embedded with top-level assembler, which link-time optimization does not support.
%global _lto_cflags %{nil}

Name:		patroni_bgw
Version:	1.4.0
Release:	1%{?dist}
Summary:	High availability for PostgreSQL: supervisor and command line
License:	PostgreSQL
Source0:	%{name}-%{version}.tar.gz
# The server exports symbols with jansson's names, so the worker needs a static jansson, which
# jansson-devel does not contain.  Define static_jansson as the path of a position-independent
# libjansson.a, or it is built from this source.
%if %{undefined static_jansson}
Source1:	https://github.com/akheron/jansson/releases/download/v2.14/jansson-2.14.tar.gz
%endif
BuildRequires:	gcc make pkgconfig systemd-rpm-macros postgresql%{pgmajorversion}-devel
BuildRequires:	c-ares-devel jansson-devel libcurl-devel libevent-devel libyaml-devel openssl-devel >= 1:3.0
Suggests:	etcd pgbackrest

%description
patroni_bgw keeps one PostgreSQL server of a replicated cluster writable.
This package has patroni_supervisor, which starts and stops the server,
patroni_store, which runs etcd for a cluster without an external DCS, and
patroni_ctl, the command-line client.

%package -n %{name}_%{pgmajorversion}
Summary:	High availability inside PostgreSQL %{pgmajorversion}
Requires:	%{name} >= %{version}
Requires:	postgresql%{pgmajorversion}-server
Provides:	bundled(jansson)

%description -n %{name}_%{pgmajorversion}
The background worker and the SQL extension of patroni_bgw for
PostgreSQL %{pgmajorversion}.

%global make_options PG_CONFIG=%{pg_config} WERROR= STATIC_JANSSON=%{?static_jansson}%{!?static_jansson:jansson-2.14/src/.libs/libjansson.a}

%prep
%setup -q %{!?static_jansson:-a 1}

%build
export CFLAGS="%{optflags}" LDFLAGS="%{?build_ldflags} -L%{pginstdir}/lib" PKG_CONFIG_PATH=%{pginstdir}/lib/pkgconfig
%if %{undefined static_jansson}
(cd jansson-2.14 && ./configure --disable-shared --with-pic && %make_build)
%endif
%make_build %{make_options}

%install
make install %{make_options} DESTDIR=%{buildroot} PREFIX=%{_prefix} UNITDIR=%{_unitdir} DOCDIR=%{_docdir}/%{name} \
	ZSHDIR=%{_datadir}/zsh/site-functions PKGLIBDIR=%{pginstdir}/lib SHAREDIR=%{pginstdir}/share \
	SERVER_BINDIR=%{pginstdir}/bin SERVER_HOME=/var/lib/pgsql

%preun
if [ "$1" -eq 0 ] && [ -d /run/systemd/system ]; then
	systemctl stop 'patroni_supervisor@*.service' || :
	systemctl stop 'patroni_store@*.service' || :
fi

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :

%posttrans
# After an upgrade, replace the running supervisors.  SIGQUIT leaves their servers running.
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
for unit in $(systemctl list-units --plain --no-legend 'patroni_supervisor@*.service' | cut -d ' ' -f 1); do
	pid=$(systemctl show --value -p MainPID "$unit")
	[ "$pid" != 0 ] || continue
	kill -QUIT "$pid"
	for _ in $(seq 60); do
		if [ "$(systemctl show --value -p MainPID "$unit")" != "$pid" ]; then
			systemctl start --no-block "$unit"
			continue 2
		fi
		sleep 0.5
	done
	echo "$unit still runs the old program: see docs/upgrade.md" >&2
done

%files
%{_bindir}/patroni_*
%{_unitdir}/patroni_*
%dir %{_sysconfdir}/%{name}
%config %{_sysconfdir}/%{name}/patroni.yml.sample
%{_datadir}/bash-completion/completions/patroni_ctl
%{_datadir}/fish/vendor_completions.d/patroni_ctl.fish
%{_datadir}/zsh/site-functions/_patroni_ctl
%{_mandir}/man[15]/patroni*
%doc %{_docdir}/%{name}

%files -n %{name}_%{pgmajorversion}
%{pginstdir}/lib/patroni_*.so
%{pginstdir}/share/extension/patroni_bgw*
