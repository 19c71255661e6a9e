#!/bin/sh
# The first process of a host for tests, in PID, mount, network and UTS namespaces of its own, without a route
# out. Cgroups and the machine's sysctls are read-only in there. It ends when its input does.
# Arguments: its folder, the checkout, and the program node.
set -eu
cd "$1"
mount -t tmpfs none /run
mkdir -m 1777 /run/tmp
mkdir /run/checkout /run/node && mount --bind "$2" /run/checkout
touch /run/node/node && mount --bind "$3" /run/node/node
mount -t tmpfs none /dev/shm
mkdir lib && mount --bind lib /var/lib
# Podman would replace a server on loopback with a public one.
echo "nameserver 10.200.0.1" >resolv.conf && mount --bind resolv.conf /etc/resolv.conf
# crun 1.8 does not support both versions of cgroups side by side.
if mountpoint -q /sys/fs/cgroup/unified; then umount /sys/fs/cgroup/unified; fi
for path in $(findmnt -Rrno TARGET /sys); do mount -o remount,bind,ro "$path"; done
for path in vm kernel fs; do mount --bind -o ro "/proc/sys/$path" "/proc/sys/$path"; done
ip link set lo up
ip address add 10.200.0.1/32 dev lo
echo ready
# As the first process, this shell also collects orphans while it waits.
cat >/dev/null
