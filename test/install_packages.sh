#!/bin/sh
# Installs packages of Debian for the tests, and neither starts nor enables their services.
#
#     sudo test/install_packages.sh PACKAGE...
#
# A package starts and enables its services through four commands. This script puts
# substitutes for them on the PATH that apt gives to dpkg. Unlike a policy-rc.d, they also
# keep the services from starting at the next boot, and they affect no other installation,
# even if this script is killed.

set -eu

if [ $# -eq 0 ] || [ "$(id -u)" != 0 ]; then
  echo "Usage, as root: $0 PACKAGE..." >&2
  exit 2
fi

# /tmp may forbid running programs, and then the real commands would be used.
substitutes=$(mktemp -d /var/lib/serf-tests.XXXXXX)
trap 'rm -rf "$substitutes"' EXIT
trap 'exit 1' HUP INT TERM

# Writes the substitute for a command, with the text on standard input.
substitute() {
  { echo '#!/bin/sh' && cat; } > "$substitutes/$1"
  chmod 755 "$substitutes/$1"
}

substitute invoke-rc.d < /dev/null
substitute deb-systemd-invoke < /dev/null
# A unit that is recorded without its links stays disabled in later upgrades, too.
substitute deb-systemd-helper << 'END'
for word; do
  shift
  if [ "$word" = enable ]; then word=update-state; fi
  set -- "$@" "$word"
done
exec /usr/bin/deb-systemd-helper "$@"
END
substitute update-rc.d << 'END'
if [ "${2-}" = defaults ]; then set -- "$1" defaults-disabled; fi
exec /usr/sbin/update-rc.d "$@"
END

# The time limits are for a machine without a network. Ubuntu's needrestart would restart
# the services that run already.
apt_get() {
  DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get -q \
    -o Acquire::Retries=1 -o Acquire::http::Timeout=30 \
    -o DPkg::Lock::Timeout=120 \
    -o "DPkg::Path=$substitutes:/usr/sbin:/usr/bin:/sbin:/bin" "$@"
}

install_packages() {
  apt_get install -y --no-install-recommends --no-remove "$@"
}

is_updated=true
apt_get update || is_updated=false
if install_packages "$@"; then exit 0; fi
$is_updated || exit 1

# A package that this system does not have must not keep out the others.
status=0
for package; do install_packages "$package" || status=1; done
exit $status
