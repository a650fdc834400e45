#!/bin/bash
# Shown: three nodes use udpu, and Corosync on node 3 is stopped cleanly on a slow host, which takes 20 ms for each packet
# that it sends. Its leave message then reaches node 1 first. Node 2 follows node 1 into a ring without node 3 and logs
# "Failed to receive the leave message. failed: 3", although no packet is lost. When the leave message arrives, nodes 1
# and 2 form a second ring of the same members. Without the delay there is one ring and no such line.
# Expected: that a clean stop costs one membership change, and that this line means a crash or a lost packet.
# Version: corosync 3.1.7 (Debian 12). Source: seen here; exec/totemudpu.c sends a separate datagram to each member.
set -eu
packages="corosync=3.1.7-1+deb12u2 iproute2=6.1.0-3 strace=6.1-0.1"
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
ip link add ring type bridge mcast_snooping 0; ip link set ring up
for i in 1 2 3; do
  ip netns add "n$i"; ip link add "v$i" type veth peer name eth0 netns "n$i"; ip link set "v$i" master ring up
  ip -n "n$i" addr add "198.18.0.$i/24" dev eth0; ip -n "n$i" link set eth0 up; ip -n "n$i" link set lo up
  mkdir -p "$tmp/$i"/{etc,lib,run,shm}
  {
    printf 'totem {\n version: 2\n cluster_name: leave\n transport: udpu\n token: 20000\n}\nsystem {\n sched_rr: no\n}\n'
    printf 'quorum {\n provider: corosync_votequorum\n}\n'
    printf 'logging {\n to_stderr: yes\n to_syslog: no\n}\nnodelist {\n'
    for j in 1 2 3; do printf ' node {\n  nodeid: %s\n  name: n%s\n  ring0_addr: 198.18.0.%s\n }\n' $j $j $j; done
    printf '}\n'
  } > "$tmp/$i/etc/corosync.conf"
done
node() { # NUMBER COMMAND...: runs a command on a node, with that node's files mounted
  d=$tmp/$1 n=n$1; shift
  ip netns exec "$n" unshare --mount bash -c 'd=$1; shift; mkdir -p /etc/corosync /var/lib/corosync
    mount --bind "$d/etc" /etc/corosync; mount --bind "$d/lib" /var/lib/corosync
    mount --bind "$d/shm" /dev/shm; mount --bind "$d/run" /run; exec "$@"' x "$d" "$@"
}
start() { node "$1" corosync -f >> "$tmp/$1/log" 2>&1 & }
await() { # NUMBER COUNT: waits until the node's ring has that many members
  for _ in $(seq 60); do node "$1" corosync-quorumtool -s 2> /dev/null | grep -q "^Nodes: *$2$" && return 0; sleep 0.5; done
  echo "node $1 never had $2 members" >&2; exit 1
}
stop() { # [MICROSECONDS]: starts and stops node 3, with that delay after each packet, and prints what node 2 logs
  start 3; for i in 1 2 3; do await $i 3; done; sleep 1
  pid=$(cat "$tmp/3/run/corosync.pid")
  if [ $# = 1 ]; then strace -f -o /dev/null -e trace=sendmsg -e "inject=sendmsg:delay_exit=$1" -p "$pid" > /dev/null 2>&1 & sleep 1; fi
  from=$(($(wc -l < "$tmp/2/log") + 1))
  kill "$pid"; await 2 2; sleep 2
  count() { tail -n "+$from" "$tmp/2/log" | grep -c "$1" || true; }
  echo "rings $(count "A new membership"), failures $(count "Failed to receive the leave message")"
}

start 1; start 2
fast=$(stop) slow=$(stop 20000)
echo "  without delay: $fast"; echo "  with 20 ms a packet: $slow"
case "$fast/$slow" in "rings 1, failures 0/rings 2, failures 1") echo "AS STATED" ;; *) echo "NOT AS STATED" >&2; exit 1 ;; esac
