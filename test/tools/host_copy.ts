/**
 * The files of a test machine: those of this machine, the host, below a layer in memory that takes
 * all changes.
 *
 * The copy has the host's installed packages, with their own settings, and its users. It has
 * nothing that the host's administrator, its users or the makers of its image have added to them.
 * A test brings whatever else it needs.
 */

/**
 * Paths that the copy does not get from the host. They may be patterns of the shell. Those that
 * end with a slash are empty directories there.
 */
const LEFT_OUT: readonly string[] = [
  // The files of users, with their caches, and programs that no package has installed.
  ...["root/", "home/", "mnt/", "opt/", "srv/", "var/tmp/", "usr/local/"],
  "usr/bin/deno",
  // What any installation of Serf may have left.
  ...["etc/serf", "etc/default/serf", "etc/sysconfig/serf"],
  ...["var/cache/serf", "var/lib/serf*", "var/log/serf*"],
  ...["usr/lib/serf", "usr/libexec/serf", "usr/share/serf"],
  // Debian's images empty apt's cache after each installation, and let no package start a service.
  ...["etc/apt/apt.conf", "etc/apt/apt.conf.d/", "etc/dpkg/dpkg.cfg.d/"],
  ...["usr/sbin/policy-rc.d", ".dockerenv"],
  // With these, apt would try to download newer versions.
  ...["etc/apt/sources.list", "etc/apt/sources.list.d/", "var/lib/apt/lists/"],
  ...["etc/apt/preferences", "etc/apt/preferences.d/", "var/cache/apt/"],
  // What the host may be installing at the moment.
  "var/lib/dpkg/updates/",
  // Enabled, masked and changed services, and what they have logged.
  ...["etc/systemd/system/", "var/log/journal"],
  // Disks and names.
  ...["etc/fstab", "etc/hostname", "etc/hosts", "etc/resolv.conf"],
];

/** Defines `overlay LOWER TARGET PATH...`, which mounts a copy of a directory without these paths. */
const OVERLAY = `
overlay() (
  lower=$1 target=$2 layer=$PWD/$(mktemp -d layer.XXXXXX)
  shift 2
  mkdir -p "$target" "$layer/upper" "$layer/work"
  # To an overlay, the device 0:0 is a removed file. Removing a large directory would take long.
  (cd "$lower" && for path in $*; do
    [ -e "\${path%/}" ] || [ -L "\${path%/}" ] || continue
    mkdir -p "$layer/upper/$(dirname "$path")"
    mknod "$layer/upper/\${path%/}" c 0 0
  done)
  mount -t overlay none -o "lowerdir=$lower,upperdir=$layer/upper,workdir=$layer/work" "$target"
)`;

/**
 * Returns a script for `sh -e`, in new namespaces for mounts, the network and the host name. It
 * changes to the empty directory $1, and makes the copy there as `root`. The commands after it can
 * use `overlay`, too.
 */
export function copyScript(host = "/"): string {
  return `${OVERLAY}
umask 022
mount -t tmpfs none "$1"
cd "$1"
overlay '${host}' root ${LEFT_OUT.map((path) => `'${path}'`).join(" ")}
(
  cd root
  mkdir -p ${LEFT_OUT.filter((path) => path.endsWith("/")).join(" ")}
  mkdir usr/local/bin usr/local/etc usr/local/lib usr/local/sbin usr/local/share
  chmod 700 root
  chmod 1777 var/tmp
  # Disables SysV services. Without any link, they could not be enabled again.
  for link in etc/rc[2-5S].d/S*; do
    [ -e "$link" ] || [ -L "$link" ] || continue
    mv "$link" "\${link%/*}/K\${link##*/S}"
  done
  touch etc/fstab etc/resolv.conf
  echo 127.0.0.1 localhost > etc/hosts
  echo web1 > etc/hostname
)
hostname web1
ip link set lo up
`;
}
