#!/bin/bash
# Shown: two nodes with `knet_ping_interval: 250` ping each other every 400 ms: 20 pings leave in 8 s. The configuration map says
# 250 all the same. libknet checks five times a second which pings are due, so the interval is rounded up to the next 200 ms.
# Expected: a ping every 250 ms, 32 in 8 s, as corosync.conf(5) calls it "the interval between knet link pings".
# Version: corosync 3.1.7, libknet 1.25 (Debian 12). Source: seen here; kronosnet, libknet/threads_heartbeat.c.
set -eu
packages="corosync=3.1.7-1+deb12u2 libknet1=1.25-1 iproute2=6.1.0-3"
if [ -z "${tmp:-}" ]; then # outside: install the packages into a temporary overlay of the root file system, which is discarded on exit
  [ "$(id -u)" = 0 ] || { echo "needs root, for namespaces" >&2; exit 2; }
  folder=$(mktemp -d); trap 'rm -rf "$folder"' EXIT
  rc=0; timeout 170 unshare --mount --pid --fork --kill-child bash -c '
    set -eu; t=$1 script=$2; shift 2; mount -t tmpfs none "$t"; mkdir "$t/up" "$t/work" "$t/root"; cp "$script" "$t/script"
    mount -t overlay none -o "lowerdir=/,upperdir=$t/up,workdir=$t/work" "$t/root"; cd "$t/root"
    mount --rbind /dev dev; mount -t proc none proc; mount -t tmpfs none tmp; mkdir tmp/run; cp "$t/script" tmp/script
    printf "#!/bin/sh\nexit 101\n" > usr/sbin/policy-rc.d; chmod 755 usr/sbin/policy-rc.d
    install() { chroot . env DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends --allow-downgrades "$@" > /dev/null 2>&1; }
    install "$@" || { chroot . apt-get update -qq > /dev/null 2>&1; install "$@"; } || { echo "cannot install $*" >&2; exit 2; }
    printf "%s\n" "$@"; exec chroot . env tmp=/tmp/run timeout 88 unshare --net --mount --pid --fork --mount-proc --kill-child bash /tmp/script' \
    x "$folder" "$0" $packages || rc=$?
  exit $rc
fi

# From here on everything runs in its own network, PID and mount namespaces; "$tmp" is an empty folder.
mount -t tmpfs none /run; mkdir /run/netns
for i in 1 2; do ip netns add "n$i"; done
ip link add v1 type veth peer name v2; for i in 1 2; do ip link set "v$i" netns "n$i" name eth0; done
for i in 1 2; do
  ip -n "n$i" addr add "198.18.0.$i/24" dev eth0; ip -n "n$i" link set eth0 up; ip -n "n$i" link set lo up
  mkdir -p "$tmp/$i"/{etc,lib,run,shm}
  {
    printf 'totem {\n version: 2\n cluster_name: ping\n transport: knet\n crypto_cipher: none\n crypto_hash: none\n'
    printf ' interface {\n  linknumber: 0\n  knet_ping_interval: 250\n  knet_ping_timeout: 1000\n }\n}\n'
    printf 'logging {\n to_stderr: yes\n to_syslog: no\n}\nnodelist {\n'
    for j in 1 2; do printf ' node {\n  nodeid: %s\n  name: n%s\n  ring0_addr: 198.18.0.%s\n }\n' $j $j $j; done
    printf '}\n'
  } > "$tmp/$i/etc/corosync.conf"
done
node() { # NUMBER COMMAND...: runs a command on a node, with that node's files mounted
  d=$tmp/$1 n=n$1; shift
  ip netns exec "$n" unshare --mount bash -c 'd=$1; shift; mkdir -p /etc/corosync /var/lib/corosync
    mount --bind "$d/etc" /etc/corosync; mount --bind "$d/lib" /var/lib/corosync
    mount --bind "$d/shm" /dev/shm; mount --bind "$d/run" /run; exec "$@"' x "$d" "$@"
}
value() { node 1 corosync-cmapctl "$@" 2> /dev/null | sed 's/.* = //' || true; }

for i in 1 2; do node $i corosync -f >> "$tmp/$i/log" 2>&1 & done
for _ in $(seq 60); do [ "$(value -m stats -g stats.knet.node2.link0.connected)" = 1 ] && break; sleep 0.5; done
sleep 2
interval=$(value -g runtime.config.totem.interface.0.knet_ping_interval)
before=$(value -m stats -g stats.knet.node2.link0.tx_ping_packets)
sleep 8
after=$(value -m stats -g stats.knet.node2.link0.tx_ping_packets)
echo "  knet_ping_interval: $interval ms, pings in 8 s: $((after - before))"
if [ "$interval" = 250 ] && [ $((after - before)) -ge 17 ] && [ $((after - before)) -le 23 ]; then echo "AS STATED"; else echo "NOT AS STATED" >&2; exit 1; fi
