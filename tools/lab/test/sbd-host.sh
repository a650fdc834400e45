#!/usr/bin/env bash
# The first process of a host with Pacemaker and diskless SBD: sbd-host.sh NAME WATCHDOG_SECONDS DAEMON_COMMAND...
# It plays the watchdog, through a pipe. When it exits, the kernel ends all processes of its PID namespace, as a reset would.
set -eu
[[ $$ == 1 ]]
hostname "$1"
watchdog_seconds=$2
shift 2

# sbd must not reach the real machine, so it gets no sysctl, no sysrq and no watchdog device.
mount --bind -o ro /proc/sys /proc/sys
[[ ! -e /proc/sysrq-trigger ]] || mount --bind /dev/null /proc/sysrq-trigger
mkdir /run/dev
mount -t tmpfs -o mode=755 none /run/dev
mkdir /run/dev/shm
touch /run/dev/{null,zero,random,urandom}
for device in shm null zero random urandom; do mount --bind "/dev/$device" "/run/dev/$device"; done
ln -s /proc/self/fd /run/dev/fd
mount --rbind /run/dev /dev
mkfifo /dev/pipe

export SBD_WATCHDOG_DEV=/dev/pipe SBD_WATCHDOG_TIMEOUT=$watchdog_seconds SBD_TIMEOUT_ACTION=noflush,reboot
export SBD_PACEMAKER=yes SBD_SYNC_RESOURCE_STARTUP=yes SBD_MOVE_TO_ROOT_CGROUP=no
setsid "$@" 2>&1 &
{
  until /usr/sbin/corosync-quorumtool -s &>/dev/null; do sleep 0.5; done
  sbd -R -T -p /run/sbd.pid watch
  exec setsid pacemakerd
} &

exec 3</dev/pipe
while read -r -d '' -t "$watchdog_seconds" -u 3; do echo "watchdog fed"; done
echo "watchdog expired"
ip link set eth0 down
