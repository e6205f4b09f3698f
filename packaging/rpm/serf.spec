# The package for systems with RPM. build/linux_packages.ts has collected its files in
# the directory `staged`.

Name: serf
Version: @VERSION@
Release: 1
Summary: Decentralized cluster membership, events and queries
License: MIT
Group: System Environment/Daemons
Requires: glibc >= 2.27, libgcc, systemd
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
/usr/share/bash-completion/completions/serf
/usr/share/doc/serf
/usr/share/fish/vendor_completions.d/serf.fish
/usr/share/man/man?/*
/usr/share/zsh/*/_serf

%post
systemd-sysusers serf.conf
install -d -o serf -g serf -m 711 /var/lib/serf
systemctl daemon-reload > /dev/null 2>&1 || :
[ $1 -gt 1 ] || systemctl preset serf.service > /dev/null 2>&1 || :
/usr/lib/serf/serf-root --review >&2 || :

%preun
[ $1 -gt 0 ] || systemctl disable --now serf.service serf-root.socket > /dev/null 2>&1 || :

%postun
systemctl daemon-reload > /dev/null 2>&1 || :
[ $1 -eq 0 ] || systemctl try-restart serf.service > /dev/null 2>&1 || :
