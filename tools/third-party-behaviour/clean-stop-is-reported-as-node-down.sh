#!/bin/bash
# Shown: a daemon is stopped with SIGTERM while a program on its node is in a process group. The other node's program is
# told that the process went down (reason 5, CPG_REASON_PROCDOWN). If the other daemon is not scheduled for half a second just then,
# the reason is that the node went down (3, CPG_REASON_NODEDOWN). The daemon queues the leave, and exits without waiting for the
# token that would send it.
# Expected: the same reason for the same clean stop, however long the token takes.
# Version: corosync 3.1.7 (Debian 12). Source: seen here; corosync, exec/service.c and totemsrp_finalize in exec/totemsrp.c.
set -eu
packages="corosync=3.1.7-1+deb12u2 libcpg-dev=3.1.7-1+deb12u2 iproute2=6.1.0-3 gcc libc6-dev"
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
    printf 'totem {\n version: 2\n cluster_name: stop\n transport: udpu\n crypto_cipher: none\n crypto_hash: none\n}\n'
    printf 'system {\n sched_rr: no\n}\nlogging {\n to_stderr: yes\n to_syslog: no\n}\nnodelist {\n'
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
cat > "$tmp/member.c" <<'C'
#include <stdio.h>
#include <unistd.h>
#include <corosync/cpg.h>
static void changed(cpg_handle_t h, const struct cpg_name *g, const struct cpg_address *members, size_t count,
                    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count) {
  if (left_count > 0) printf("reason %u\n", left[0].reason); else printf("members %zu\n", count);
  fflush(stdout);
}
int main(void) {
  cpg_handle_t h;
  cpg_callbacks_t callbacks = {.cpg_confchg_fn = changed};
  struct cpg_name group = {1, "g"};
  while (cpg_initialize(&h, &callbacks) != CS_OK) usleep(100000);
  while (cpg_join(h, &group) != CS_OK) usleep(100000);
  cpg_dispatch(h, CS_DISPATCH_BLOCKING);
}
C
gcc -o "$tmp/member" "$tmp/member.c" -lcpg
await() { for _ in $(seq 150); do grep -q "$1" "$tmp/seen" && return; sleep 0.2; done; echo "did not see: $1" >&2; exit 1; }

reason_with() { # PAUSE: prints the reason that node 1's program is given when node 2's daemon stops
  set -e; : > "$tmp/seen"
  for i in 1 2; do node $i corosync -f >> "$tmp/$i/log" 2>&1 & done
  node 1 "$tmp/member" >> "$tmp/seen" & node 2 "$tmp/member" > /dev/null &
  await "members 2"; sleep 2
  first=$(cat "$tmp/1/run/corosync.pid")
  [ "$1" = 0 ] || kill -STOP "$first"
  kill "$(cat "$tmp/2/run/corosync.pid")"; sleep "$1"; kill -CONT "$first"; await reason
  kill "$first"; wait
  sed -n 's/^reason //p' "$tmp/seen" | head -1
}
fast=$(reason_with 0); slow=$(reason_with 0.5)
echo "  reason without a pause: $fast, with one of 0.5 s: $slow"
if [ "$fast" = 5 ] && [ "$slow" = 3 ]; then echo "AS STATED"; else echo "NOT AS STATED" >&2; exit 1; fi
