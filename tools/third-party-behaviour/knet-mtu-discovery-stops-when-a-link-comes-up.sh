#!/bin/bash
# Shown: node 1 waits for the answer to an MTU probe that was lost, when a link to another node comes up. That link loses nothing,
# but keeps the MTU of 522 bytes that it was created with for more than 15 s, until knet_pmtud_interval (30 s) has passed for an
# older link. The link that comes up interrupts the discovery, which is then not resumed.
# Expected: 1446 within a second, since libknet restarts discovery whenever a link comes up.
# Version: corosync 3.1.7, libknet 1.25 (Debian 12). Source: seen here; kronosnet commit 28ee2280, released in 1.34, changes this.
set -eu
packages="corosync=3.1.7-1+deb12u2 libknet1=1.25-1 iproute2=6.1.0-3 iptables=1.8.9-2"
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
for link in 0 1; do ip link add "b$link" up type bridge; done
for i in 1 2 3; do
  ip netns add "n$i"; ip -n "n$i" link set lo up
  for link in 0 1; do
    ip link add "v$link$i" master "b$link" type veth peer name "eth$link" netns "n$i"
    ip -n "n$i" addr add "198.18.$link.$i/24" dev "eth$link"; ip -n "n$i" link set "eth$link" up
  done
  ip link set "v0$i" up
  mkdir -p "$tmp/$i"/{etc,lib,run,shm}
  {
    printf 'totem {\n version: 2\n cluster_name: mtu\n transport: knet\n crypto_cipher: none\n crypto_hash: none\n}\n'
    printf 'system {\n sched_rr: no\n}\nlogging {\n to_stderr: yes\n to_syslog: no\n}\nnodelist {\n'
    for j in 1 2 3; do
      printf ' node {\n  nodeid: %s\n  name: n%s\n  ring0_addr: 198.18.0.%s\n  ring1_addr: 198.18.1.%s\n }\n' $j $j $j $j
    done
    printf '}\n'
  } > "$tmp/$i/etc/corosync.conf"
done
node() { # NUMBER COMMAND...: runs a command on a node, with that node's files mounted
  d=$tmp/$1 n=n$1; shift
  ip netns exec "$n" unshare --mount bash -c 'd=$1; shift; mkdir -p /etc/corosync /var/lib/corosync
    mount --bind "$d/etc" /etc/corosync; mount --bind "$d/lib" /var/lib/corosync
    mount --bind "$d/shm" /dev/shm; mount --bind "$d/run" /run; exec "$@"' x "$d" "$@"
}
value() { node 1 corosync-cmapctl -m stats -g "stats.knet.$1" 2> /dev/null | sed 's/.* = //' || true; }
await() { for _ in $(seq 400); do [ "$(value "$1")" = "$2" ] && return; sleep 0.1; done; echo "$1 is not $2" >&2; exit 1; }

for i in 1 2 3; do node $i corosync -f >> "$tmp/$i/log" 2>&1 & done
await node2.link0.mtu 1446; await node3.link0.mtu 1446
ip netns exec n2 iptables -A INPUT -i eth1 -m length --length 1000:65535 -j DROP
ip link set v11 up; ip link set v12 up; await node2.link1.connected 1; sleep 0.5
ip netns exec n2 iptables -F
ip link set v13 up; await node3.link1.connected 1
start=$SECONDS; before=$(value node3.link1.mtu)
await node3.link1.mtu 1446
echo "  MTU when the link came up: $before; 1446 after $((SECONDS - start)) s"
if [ "$before" = 522 ] && [ $((SECONDS - start)) -gt 15 ]; then echo "AS STATED"; else echo "NOT AS STATED" >&2; exit 1; fi
