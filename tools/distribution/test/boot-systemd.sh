# Runs systemd as the first process of a MachineCopy, in its root folder. As in a container, it gets its own /dev and
# cgroups, and cannot change the kernel's settings or the clock, or use real-time scheduling.
mount -t tmpfs -o mode=755 devices dev
mknod -m 666 dev/null c 1 3
mknod -m 666 dev/zero c 1 5
mknod -m 666 dev/random c 1 8
mknod -m 666 dev/urandom c 1 9
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 terminals dev/pts
ln -s pts/ptmx dev/ptmx
mount -t tmpfs -o mode=1777 memory dev/shm
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro system sys
mount -t cgroup2 cgroups sys/fs/cgroup

# Of this machine's units, only the journal starts. A copy that boots again keeps the units that it has enabled.
if [ ! -d old ]; then
  rm -rf etc/systemd/system/*.wants etc/systemd/system/*.requires lib/systemd/system/*.wants \
    var/lib/systemd/deb-systemd-helper-enabled/*.requires lib/systemd/system-generators usr/sbin/policy-rc.d
  mkdir etc/systemd/system/sockets.target.wants
  ln -s /lib/systemd/system/systemd-journald.socket /lib/systemd/system/systemd-journald-dev-log.socket \
    etc/systemd/system/sockets.target.wants
  ln -sf /dev/null etc/systemd/system/systemd-journald-audit.socket
  printf '[Journal]\nReadKMsg=no\nAudit=no\nStorage=volatile\n' >etc/systemd/journald.conf
  mkdir old
fi
hostname >etc/hostname

pivot_root . old
umount --lazy /old
echo ready
# MachineCopy closes standard input when systemd may start.
cat >/dev/null
exec env -i container=other setpriv \
  --bounding-set -sys_time,-sys_module,-sys_boot,-sys_rawio,-sys_nice,-mknod,-syslog,-audit_control,-audit_read \
  /lib/systemd/systemd --unit=multi-user.target
