#!/bin/bash
# Shown: four nodes with `auto_tie_breaker: 1` are split into 1 2 and 3 4; nodes 1 and 2 stay quorate. Corosync on node 2 is
# restarted and comes back into the ring of node 1. Both then see the same two members and the same 2 of 4 votes, but node 1
# says "Quorate: Yes" and node 2 "Quorate: No", and it stays so.
# Expected: that members of one ring agree about quorum.
# Version: corosync 3.1.7 (Debian 12). Source: seen here; votequorum(5), "auto_tie_breaker".
set -eu
packages="corosync=3.1.7-1+deb12u2 iproute2=6.1.0-3 iptables=1.8.9-2"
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
for i in 1 2 3 4; do
  ip netns add "n$i"; ip link add "v$i" type veth peer name eth0 netns "n$i"; ip link set "v$i" master ring up
  ip -n "n$i" addr add "198.18.0.$i/24" dev eth0; ip -n "n$i" link set eth0 up; ip -n "n$i" link set lo up
  mkdir -p "$tmp/$i"/{etc,lib,run,shm}
  {
    printf 'totem {\n version: 2\n cluster_name: tie\n transport: udpu\n token: 1000\n token_coefficient: 0\n}\n'
    printf 'quorum {\n provider: corosync_votequorum\n auto_tie_breaker: 1\n}\n'
    printf 'logging {\n to_stderr: yes\n to_syslog: no\n}\nnodelist {\n'
    for j in 1 2 3 4; do printf ' node {\n  nodeid: %s\n  name: n%s\n  ring0_addr: 198.18.0.%s\n }\n' $j $j $j; done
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
votes() { node "$1" corosync-quorumtool -s 2> /dev/null | sed -n 's/^\(Nodes\|Quorate\|Total votes\): *\(.*\)/\1 \2/p' | tr '\n' ' ' || true; }
await() { # NUMBER TEXT: waits until the node's quorum status contains TEXT
  for _ in $(seq 60); do case "$(votes "$1")" in *"$2"*) return 0 ;; esac; sleep 0.5; done
  echo "node $1 never said \"$2\" but $(node "$1" corosync-quorumtool -s 2>&1 | tr '\n' ' ')" >&2; exit 1
}

for i in 1 2 3 4; do start $i; done
for i in 1 2 3 4; do await $i "Nodes 4 Quorate Yes"; done
for i in 1 2; do for j in 3 4; do
  ip netns exec n$i iptables -A INPUT -s 198.18.0.$j -j DROP; ip netns exec n$j iptables -A INPUT -s 198.18.0.$i -j DROP
done; done
for i in 1 2; do await $i "Nodes 2 Quorate Yes"; done
kill "$(cat "$tmp/2/run/corosync.pid")"
await 1 "Nodes 1"
start 2
await 2 "Nodes 2"; await 1 "Nodes 2"
sleep 5
one=$(votes 1) two=$(votes 2)
echo "  node 1: $one"; echo "  node 2: $two"
case "$one/$two" in *"Nodes 2 Quorate Yes"*/*"Nodes 2 Quorate No"*) echo "AS STATED" ;; *) echo "NOT AS STATED" >&2; exit 1 ;; esac
