import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** This variable is set inside the sandbox and names the working folder. */
const INSIDE_VARIABLE = "COROSYNC_CONFIG_FUZZ_FOLDER";

/** Gives every machine the same host name, addresses, name resolution and daemon folders. */
const SETUP = `
set -e
hostname g1.example
ip link set lo up
ip link add eth0 type veth peer name eth1
ip addr add 10.66.0.1/24 dev eth0
ip addr add 10.66.1.1/24 dev eth0
ip addr add 198.51.100.1/24 dev eth0
ip addr add fd66::1/64 dev eth0 nodad
ip link set eth0 up
ip link set eth1 up
for pair in etc:/etc/corosync lib:/var/lib/corosync log:/var/log/corosync; do
  mkdir -p "\${pair#*:}"
  mount --bind "$1/\${pair%%:*}" "\${pair#*:}"
done
mount --bind "$1/hosts" /etc/hosts
mount --bind "$1/resolv.conf" /etc/resolv.conf
mount -t tmpfs -o mode=1777 fuzz /dev/shm
shift
exec "$@"
`;

const HOSTS = `127.0.0.1 localhost
10.66.0.1 g1.example g1
10.66.0.2 g2.example g2
10.66.0.3 both
fd66::3 both
fd66::4 only6
`;

/** The machine's folders that the daemons write to, each with the folder mounted over it in the sandbox. */
const COVERED: readonly (readonly [machine: string, inside: string])[] = [
  ["/etc/corosync", "etc"],
  ["/var/lib/corosync", "lib"],
  ["/var/log/corosync", "log"],
];

/** The sandbox's working folder, or null outside. @throws when the variable is set outside a sandbox */
export function insideFolder(): string | null {
  const folder = process.env[INSIDE_VARIABLE] ?? null;
  if (folder !== null) assertInside(folder);
  return folder;
}

/**
 * Checks that this process runs in the sandbox. Both daemons open, as root, the log files that generated
 * configurations name, so outside the sandbox they would write to the machine's own folders.
 * @throws unless the folders of the machine are covered by those of the sandbox
 */
export function assertInside(folder: string, covered = COVERED): void {
  for (const [machine, inside] of covered) {
    if (sameFolder(machine, join(folder, inside))) continue;
    throw new Error(`${machine} is not bind-mounted: generated files may be tested only in the sandbox`);
  }
}

function sameFolder(one: string, other: string): boolean {
  const [a, b] = [one, other].map((path) => statSync(path, { throwIfNoEntry: false }));
  return a !== undefined && b !== undefined && a.dev === b.dev && a.ino === b.ino;
}

/**
 * Runs a program again in namespaces of its own (network, host name, mounts), where every machine
 * looks the same. Needs root.
 * @returns its exit code
 */
export async function runInside(nodeArgs: readonly string[]): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), "config-fuzz-"));
  try {
    for (const name of ["etc", "lib", "log", "files"]) mkdirSync(join(folder, name));
    writeFileSync(join(folder, "hosts"), HOSTS);
    // This name server refuses at once, so only the names in the hosts file resolve.
    writeFileSync(join(folder, "resolv.conf"), "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n");
    writeFileSync(join(folder, "etc", "authkey"), new Uint8Array(256).fill(1));
    writeFileSync(join(folder, "etc", "shortkey"), new Uint8Array(100).fill(1));
    const shell = ["sh", "-c", SETUP, "config-fuzz", folder, process.execPath, ...nodeArgs];
    const child = spawn("unshare", ["--net", "--uts", "--mount", "--", ...shell], {
      stdio: "inherit",
      env: { ...process.env, [INSIDE_VARIABLE]: folder },
    });
    return await new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("exit", (code) => resolve(code ?? 1));
    });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
