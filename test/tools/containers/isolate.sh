#!/bin/bash
# Process 1 of the namespaces in which the engines run; see `engine_host.ts`.
#
#     isolate.sh [NAME=FOLDER ...]
#
# Each FOLDER appears read-only as /run/NAME. When all is ready, this script prints "ready", and
# runs the commands on its standard input. The end of that input ends all processes.

set -euo pipefail

mount -t tmpfs -o mode=755 run /run
for each; do
  mkdir "/run/${each%%=*}"
  mount --bind -o ro "${each#*=}" "/run/${each%%=*}"
done

# Mounted again, each hierarchy of control groups begins at our own group.
hierarchies=$(awk '$2 ~ "^/sys/fs/cgroup" && !seen[$2]++' /proc/mounts)
umount --lazy /sys
mount -t sysfs sysfs /sys
while read -r source target type options _; do
  mkdir -p "$target"
  mount -t "$type" -o "rw,${options#r[ow],}" "$source" "$target"
  if [ "$type" = cgroup2 ]; then
    # A group with processes cannot pass controllers on to its children.
    mkdir "$target/daemons"
    echo 0 > "$target/daemons/cgroup.procs"
  fi
done <<< "$hierarchies"

# Of the kernel's settings, only those of this network can be written.
for path in /proc/sys/net /sys/devices/virtual/net; do mount --bind $path $path; done
mount --rbind /proc/sys /proc/sys
for path in /proc/sys /sys; do mount -o remount,bind,ro $path; done

# This hides the sockets, data and plug-ins of the user's own engines, and modprobe's modules.
for path in /tmp /var/tmp /dev/shm /var/lib /var/log /opt /usr/libexec /usr/local /lib/modules; do
  [ ! -d $path ] || mount -t tmpfs tmpfs $path
done
mkdir /run/etc /run/etc.work
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc.work etc /etc
rm -rf /etc/{resolv.conf,hosts,docker,containerd,cni,kubernetes}
echo 'nameserver 127.0.0.1' > /etc/resolv.conf
echo '127.0.0.1 localhost' > /etc/hosts
ln -s /run/tools/usr/libexec/docker /usr/libexec/docker
mkdir "$HOME"
mount -o remount,bind,ro /
# Shared among the engines only: unshare has cut the ties to the machine's mounts.
mount --make-rshared /
ip link set lo up

echo ready
exec tini-static -- bash -s > /dev/null 2>&1
