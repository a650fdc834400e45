import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { daemonCommand } from "../src/daemon-node.ts";
import { createLab, type DaemonKind, type Host } from "../src/index.ts";

const CALLS = "connect,setsockopt,/^sched_set,setpriority,ioprio_set,/^mlock,/^setrlimit,prlimit64";
const SPECIFICATION = readFileSync(
  new URL("../../../docs/protocol/config-and-tools.md", import.meta.url),
  "utf8",
);

/** Returns the text of the specification's columns "only C" and "only here", from the rows that concern this network. */
function documentedDifferences(transport: string, family: string): Record<DaemonKind, string> {
  const section = /^### 10\.10 Requests to the kernel$.*?^#/ms.exec(SPECIFICATION)?.[0] ?? "";
  const scopes = ["all", transport, `${transport} over ${family}`];
  const columns = { c: "", ts: "" };
  for (const row of section.split("\n")) {
    const [, where = "", onlyC, onlyHere] = row.split("|");
    if (!where.split(",").some((scope) => scopes.includes(scope.trim().toLowerCase()))) continue;
    columns.c += onlyC;
    columns.ts += onlyHere;
  }
  return columns;
}

/** Turns a line of strace into a request such as `SO_PRIORITY=6`. Returns null if the line changes nothing. */
function requestOf(line: string): string | null {
  const call = /^\d+ +(\w+)\(/.exec(line)?.[1] ?? null;
  if (call === "setsockopt") {
    if (!line.includes("<UDP")) return null;
    // An int is shown as [1], and a single byte as "\1".
    const [, option, value] = /, SOL_\w+, (\w+), (?:(?:\[|"\\)(\d+)[\]"])?/.exec(line)!;
    // Whether the forced variant is tried depends on the machine's limits.
    const name = option!.replace(/FORCE$/, "");
    // This value names an interface of the host.
    return value === undefined || name.endsWith("_MULTICAST_IF") ? name : `${name}=${value}`;
  }
  if (call === "sched_setscheduler") {
    // Some releases of strace have no name for SCHED_RR with SCHED_RESET_ON_FORK.
    const policy = /SCHED_RR|0x40000002/.test(line) ? "SCHED_RR" : "another policy";
    return `${policy}=${/\[(\d+)\]/.exec(line)?.[1]}`;
  }
  if (call === "prlimit64" || call === "setrlimit") return /(RLIMIT_\w+), \{/.exec(line)?.[1] ?? null;
  return call === "connect" ? null : call;
}

/** Runs a daemon until it has formed a ring, and returns what it has asked of the kernel. */
async function requestsOf(host: Host, kind: DaemonKind): Promise<string[]> {
  const trace = join(host.directory, "trace");
  const daemon = host.spawn([
    ...["strace", "--follow-forks", "--seccomp-bpf", "-yy", `--trace=${CALLS}`, `--output=${trace}`],
    // These calls are skipped and succeed, so that the result does not depend on what this machine permits.
    "--inject=sched_setscheduler,/^mlock:retval=0",
    ...daemonCommand(kind, {}),
  ]);
  await daemon.errors.waitFor(/Completed service synchronization/);
  process.kill(Number(readFileSync(join(host.directory, "run/corosync.pid"), "utf8")), "SIGKILL");
  await daemon.exited;
  const lines = readFileSync(trace, "utf8").split("\n");
  // The resolver of the C library sets options on sockets of its own.
  const resolverSockets = lines.flatMap((line) => /connect(\(\d+<.*?>), .*htons\(53\)/.exec(line)?.[1] ?? []);
  const ownLines = lines.filter((line) => !resolverSockets.some((socket) => line.includes(socket)));
  return [...new Set(ownLines.flatMap((line) => requestOf(line) ?? []))].sort();
}

it.each([
  { transport: "knet", family: "ipv4" },
  { transport: "knet", family: "ipv6" },
  { transport: "udpu", family: "ipv4" },
  { transport: "udpu", family: "ipv6" },
  { transport: "udp", family: "ipv4" },
  { transport: "udp", family: "ipv6" },
] as const)(
  "with $transport over $family, our daemon asks of the kernel what C asks, apart from the documented differences",
  async (network) => {
    await using lab = await createLab(2);
    lab.writeConfig({ ...network, realTime: true });
    const [c, ours] = await Promise.all([requestsOf(lab.host(1), "c"), requestsOf(lab.host(2), "ts")]);
    expect(c).toEqual(expect.arrayContaining(["SO_PRIORITY=6", "SCHED_RR=99", "RLIMIT_MEMLOCK"]));
    const documented = documentedDifferences(network.transport, network.family);
    expect({
      onlyC: c.filter((request) => !ours.includes(request) && !documented.c.includes(`\`${request}\``)),
      onlyHere: ours.filter((request) => !c.includes(request) && !documented.ts.includes(`\`${request}\``)),
    }).toEqual({ onlyC: [], onlyHere: [] });
    expect(ours).toContain("mlock2");
  },
);
