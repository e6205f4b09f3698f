#!/bin/bash
# Downloads one part of the container tests into a folder, unless that folder exists.
#
#     fetch.sh docker|base|kubernetes FOLDER
#
# It installs nothing. The folder gets its name only when it is complete.

set -euo pipefail
umask 022

# Runs apt-get with lists of its own, as on a machine without packages.
apt_get() {
  apt-get -qq -o Dir::Etc::SourceList="$PWD/apt/sources" -o Dir::Etc::SourceParts=/dev/null \
    -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts=/dev/null \
    -o Dir::State="$PWD/apt" -o Dir::State::status="$PWD/apt/status" -o Dir::Cache="$PWD/apt" \
    -o APT::Sandbox::User=root -o APT::Install-Recommends=false "$@"
}

# Points apt_get at a release of Debian, on the mirror that this machine uses.
use_release() {
  local mirror
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' \
    'Release: bookworm' 'Component: main' | sed -n 1p)
  mkdir -p apt/{lists,archives}/partial
  touch apt/status
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:?} $1 main" \
    > apt/sources
  apt_get update --error-on=any
}

fetch_docker() {
  # Debian 12's Docker lacks BuildKit's named contexts and Compose 2. That of 13 runs on 12.
  use_release trixie
  apt_get download docker.io docker-cli docker-buildx docker-compose containerd
  use_release bookworm
  apt_get download runc tini containernetworking-plugins iptables libip4tc2 libip6tc2 \
    libxtables12 libmnl0 libnftnl11 libnetfilter-conntrack3 libnfnetlink0
  for package in *.deb; do dpkg-deb --extract "$package" result; done
  for name in ip{,6}tables{,-save,-restore}; do
    ln -s xtables-nft-multi "result/usr/sbin/$name"
  done
}

# Makes root.tar, which stands in for the image debian:12-slim.
fetch_base() {
  use_release bookworm
  apt_get install --download-only '?priority(required)' apt usr-is-merged
  mkdir -p root/{dev,packages}
  mknod -m 666 root/dev/null c 1 3
  for name in bin sbin lib lib64; do
    mkdir -p root/usr/$name
    ln -s usr/$name root/$name
  done
  mv apt/archives/*.deb root/packages
  for package in root/packages/*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C root
  done
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin root/usr/sbin/policy-rc.d
  echo force-unsafe-io > root/etc/dpkg/dpkg.cfg.d/fast
  env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive unshare --net chroot root sh -ec '
    cd /packages
    dpkg --install --force-depends base-passwd_* mawk_*
    dpkg --install --force-depends ./*.deb
    rm -r /packages/* /usr/share/doc/* /usr/share/info/* /usr/share/locale/* /usr/share/man/*/*'

  # A build has no network, so the image has the packages that the examples install.
  cp root/var/lib/dpkg/status apt/status
  apt_get install --download-only haproxy nginx-light
  mv apt/archives/*.deb root/packages
  for package in root/packages/*.deb; do
    dpkg-deb --field "$package"
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "${package##*/}" \
      "$(stat -c %s "$package")" "$(sha256sum < "$package" | cut -d ' ' -f 1)"
  done > root/packages/Packages
  echo 'deb [trusted=yes] file:/packages ./' > root/etc/apt/sources.list
  tar --one-file-system -C root -cf result/root.tar .
}

fetch_kubernetes() {
  micromamba create --quiet --yes --prefix="$PWD/conda" --override-channels --channel=conda-forge \
    kubernetes-{server,node,client}=1.34.3 etcd coredns
  cp -L conda/bin/{etcd,coredns,kubectl,kubelet,kube-{apiserver,controller-manager,proxy,scheduler}} \
    result
}

part=$1 folder=$2
mkdir -p "$(dirname "$folder")"
# The children inherit the lock, so none of an interrupted run still writes when the next begins.
exec 9> "$folder.lock"
flock 9
[ ! -d "$folder" ] || exit 0
rm -rf --one-file-system "$folder.partial"
mkdir -p "$folder.partial/result"
cd "$folder.partial"
"fetch_$part"
mv result "$folder"
rm -rf --one-file-system "$folder.partial"
