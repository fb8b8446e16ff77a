#!/bin/bash
# Runs a command where a kubelet can neither see nor change this machine: in namespaces and cgroups
# of its own, with a network that has no connection to the outside.
# Usage: bash isolate.sh FOLDER CGROUP... -- COMMAND...
set -euo pipefail
folder=$1
shift

if [ "$1" != --inside ]; then
  for (( ; ; )); do
    [ "$1" != -- ] || break
    echo $$ >"$1/cgroup.procs"
    shift
  done
  shift
  exec unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc \
    --propagation private bash "$0" "$folder" --inside "$@"
fi
shift
# Every line below would change the machine if it ran outside the new namespaces.
[ $$ -eq 1 ]

hostname node
for path in /var/lib /var/log /opt; do
  mkdir -p "$folder/private$path"
  mount --bind "$folder/private$path" "$path"
done
mount -t tmpfs tmpfs /run
printf '127.0.0.1 localhost\n10.200.0.1 node\n' >"$folder/hosts"
printf 'nameserver 10.200.0.1\nsearch cluster.local\noptions ndots:5\n' >"$folder/resolv.conf"
mount --bind "$folder/hosts" /etc/hosts
mount --bind "$folder/resolv.conf" /etc/resolv.conf

# New mounts of the cgroup hierarchies have the cluster's cgroups as their roots.
hierarchies=$(findmnt --raw --noheadings --types cgroup,cgroup2 --output FSTYPE,TARGET,FS-OPTIONS)
umount --recursive /sys
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while read -r type target options; do
  mkdir "$target"
  mount -t "$type" -o "$options" "$type" "$target"
done <<<"$hierarchies"

# Only the network's sysctls belong to a namespace. A kubelet sets these others, or refuses to start
# unless it reads these values.
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  copy=$folder/private/${setting//\//.}
  echo "${setting#*=}" >"$copy"
  mount --bind "$copy" "/proc/sys/${setting%=*}"
done
mount --make-rshared /

ip link set lo up
ip link add node0 type bridge
ip address add 10.200.0.1/24 dev node0
ip link set node0 up
ip route add default dev node0

# This shell stays process 1, which reaps the orphans of the container runtime. When it ends, the
# kernel ends every process of the cluster.
"$@" &
wait $!
