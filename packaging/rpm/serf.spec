# The package for systems with RPM. build/linux_packages.ts has collected its files in
# the directory `staged`.

%global upgrade [ ! -d /run/systemd/system ] || /usr/libexec/serf/upgrade systemctl try-restart serf.service || :

Name: serf
Version: @VERSION@
Release: 1
Summary: Decentralized cluster membership, events and queries
License: MIT
Group: System Environment/Daemons
Requires: glibc >= 2.27, libgcc, systemd
# For the self-extracting executable. A minimal installation has no tar.
Requires: coreutils, findutils, gzip, tar
# For serf-root and the upgrade.
Requires: diffutils, gawk, grep, sed, util-linux
# For pkill, with which root sends the signals of some plug-ins.
Recommends: procps-ng
Requires(post): coreutils, systemd
Requires(preun): systemd
AutoReqProv: no

%description
An agent on each machine knows who is in the cluster, detects failures, and
spreads events and queries, without a central server. Agents of HashiCorp's
Serf can be members of the same cluster.

%install
cp -a %{staged}/. %{buildroot}

%files
%defattr(-, root, root)
%dir /etc/serf
%config(noreplace) /etc/serf/00-service.json
/usr/bin/serf
/usr/lib/serf
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/serf.conf
/usr/libexec/serf
/usr/share/bash-completion/completions/serf
/usr/share/doc/serf
%license /usr/share/doc/serf/copyright
/usr/share/fish/vendor_completions.d/serf.fish
/usr/share/man/man?/*
/usr/share/zsh/*/_serf

%post
systemd-sysusers serf.conf
install -d -o serf -g serf -m 711 /var/lib/serf
systemctl daemon-reload > /dev/null 2>&1 || :
[ $1 -gt 1 ] || systemctl preset serf.service > /dev/null 2>&1 || :
/usr/libexec/serf/serf-root --review >&2 || :

%preun
# At an upgrade, the other version is already installed, and the script is its own.
if [ $1 -eq 0 ]; then
  systemctl disable --now serf.service serf-root.socket > /dev/null 2>&1 || :
else
  %{upgrade}
fi

%postun
systemctl daemon-reload > /dev/null 2>&1 || :
[ $1 -gt 0 ] || rm -rf /var/cache/serf || :
