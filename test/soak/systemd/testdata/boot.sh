#!/bin/sh
# boot.sh TREE DIRECTORY CGROUP: boots systemd on a copy-on-write view of TREE, whose changes go to DIRECTORY/upper.
# The container ends with this process.
set -eu
echo $$ >"$3/cgroup.procs"
mkdir -p "$2/work" "$2/root"
exec unshare --pid --fork --kill-child --mount --net --uts --ipc --cgroup sh -eu -s "$1" "$2" <<'END'
mount -t overlay -o "lowerdir=$1,upperdir=$2/upper,workdir=$2/work" overlay "$2/root"
cd "$2/root"
mount -t proc proc proc
mount -o bind,ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts dev/shm
mount -t devpts -o newinstance devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . mnt
umount -l /mnt
exec env -i container=other setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio /lib/systemd/systemd </dev/null
END
