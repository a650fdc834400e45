import { execute } from "../execute.ts";
import type { FaultCluster } from "./fault-cluster.ts";

/** A fault that is over when the doctor runs. Each gets a new cluster of three nodes with one link. */
export interface PastFault {
  readonly title: string;
  /** The hosts that run C Corosync. */
  readonly withC?: readonly number[];
  /** Causes the fault, resets the hosts that would be fenced, and repairs it. */
  run(cluster: FaultCluster): Promise<unknown>;
  /** One pattern for each failure that must be listed. It sees the headline, and then lines such as `1,2: TEXT`. */
  readonly failures: readonly RegExp[];
  /** Matches the log of node 3's first daemon. */
  readonly logged?: RegExp;
}

const EXCLUSION_LIMIT_MS = 60_000;
/** Sends 2.7 Mbit/s to the discard port of an address. */
const BACKUP = `const socket = require("node:dgram").createSocket({ type: "udp4", sendBufferSize: 1 << 22 });
setInterval(() => { for (let i = 0; i < 12; i++) socket.send(Buffer.alloc(1400), 9, process.argv[1]); }, 50);`;

/** Waits until a host's file has a record with this text, as it does long before a real fencing. */
async function stored(cluster: FaultCluster, number: number, text: string): Promise<void> {
  const script = `until grep -qsF "$0" /var/lib/corosync/membership_history_${number}; do sleep 0.1; done`;
  await cluster.run(number, "sh", "-c", script, text);
}

/** Resets hosts once each is alone and has stored that. */
async function resetAlone(cluster: FaultCluster, numbers: readonly number[], repair: () => Promise<unknown>) {
  const others = cluster.numbers.filter((number) => !numbers.includes(number));
  await cluster.lab.waitForRing(others, EXCLUSION_LIMIT_MS);
  for (const number of numbers) {
    await cluster.lab.waitForRing([number], EXCLUSION_LIMIT_MS);
    await stored(cluster, number, "quorumLost");
    await cluster.lab.node(number).kill();
  }
  await repair();
  for (const number of numbers) cluster.lab.host(number).start("ts");
}

async function suspendUntilExcluded(cluster: FaultCluster): Promise<void> {
  await stored(cluster, 3, '"members":[1,2,3]');
  process.kill(cluster.lab.node(3).pid, "SIGSTOP");
  await cluster.waitForRing([1, 2]);
}

/** A host that is reset sends no "port unreachable", so its daemon is killed only after the exclusion. */
async function resetMember(cluster: FaultCluster): Promise<void> {
  await suspendUntilExcluded(cluster);
  await cluster.lab.node(3).kill();
  cluster.lab.host(3).start("ts");
}

async function loseCarrier(cluster: FaultCluster, numbers: readonly number[]): Promise<void> {
  const set = (state: "off" | "on") =>
    Promise.all(numbers.map((number) => cluster.lab.host(number).setCarrier(state)));
  await set("off");
  await resetAlone(cluster, numbers, () => set("on"));
}

async function restartEach(cluster: FaultCluster): Promise<void> {
  for (const host of cluster.lab.hosts) {
    await host.node.stop();
    host.start(host.node.kind);
    await cluster.waitUntilHealthy();
  }
}

/** The others saw only silence, and the node itself nothing. */
const NO_RECORD = /after a restart.*\n1,2: lost \S+ \(not heard.*\n3: left no record.*journalctl -b -1/;

export const PAST_FAULTS: readonly PastFault[] = [
  {
    title: "A host is paused, rejoins, and is reset",
    run: async (cluster) => {
      await suspendUntilExcluded(cluster);
      process.kill(cluster.lab.node(3).pid, "SIGCONT");
      await cluster.waitUntilHealthy();
      await stored(cluster, 3, "paused");
      await resetMember(cluster);
    },
    failures: [/^(?!.*delayed).*left, and returned at.*\n3: [^\n]*paused for [\d.]+ s/s, NO_RECORD],
  },
  {
    title: "A cable is pulled",
    run: (cluster) => loseCarrier(cluster, [3]),
    failures: [/3 left, and returned after a restart.*\n3: eth0 had no carrier/s],
    logged: /eth0 had no carrier/,
  },
  {
    title: "The switch reboots, and all hosts are reset",
    run: (cluster) => loseCarrier(cluster, [1, 2, 3]),
    failures: [/lost contact with each other until.*\n1,2,3: eth0 had no carrier/s],
  },
  {
    title: "A host loses its address",
    run: async (cluster) => {
      const change = (verb: string) =>
        cluster.run(3, "ip", "address", verb, `${cluster.lab.host(3).address}/24`, "dev", "eth0");
      await change("delete");
      await resetAlone(cluster, [3], () => change("add"));
    },
    failures: [/\n3: the host's address [\d.]+\.3 was missing/],
  },
  {
    title: "A backup fills the only link",
    run: async (cluster) => {
      const { lab } = cluster;
      const { switchNamespace } = lab.identity;
      const queue = (verb: string, ...settings: string[]) =>
        execute("tc", [
          "-n",
          switchNamespace,
          "qdisc",
          verb,
          "dev",
          lab.identity.portName(3),
          "root",
          ...settings,
        ]);
      await queue("add", "tbf", "rate", "1mbit", "burst", "3000", "limit", "750000");
      const backup = lab.host(1).spawn([process.execPath, "-e", BACKUP, lab.host(3).address], "backup");
      await resetAlone(cluster, [3], async () => {
        await backup.kill("SIGKILL");
        await queue("delete");
      });
    },
    failures: [/link 0 was delayed: round trips to \S+3 took [\d.]+ s/],
  },
  {
    title: "A daemon is killed",
    run: async (cluster) => {
      await stored(cluster, 3, '"members":[1,2,3]');
      await cluster.lab.node(3).kill();
      await cluster.waitForRing([1, 2]);
      cluster.lab.host(3).start("ts");
    },
    failures: [/\n1,2: the host of \S+3 answered, but its port was closed/],
  },
  {
    title: "Two daemons are stopped, and the third loses quorum",
    run: async (cluster) => {
      await cluster.lab.node(1).stop();
      await cluster.waitForRing([2, 3]);
      await cluster.lab.node(2).stop();
      await stored(cluster, 3, "quorumLost");
      await cluster.lab.node(3).kill();
      for (const number of cluster.numbers) cluster.lab.host(number).start("ts");
    },
    failures: [/\n3: \S+1 was stopped at .* and \S+2 was stopped at .*; quorum was lost/],
  },
  {
    title: "A host's network card stops sending",
    run: async (cluster) => {
      const queue = (verb: string, ...settings: string[]) =>
        cluster.run(3, "tc", "qdisc", verb, "dev", "eth0", "root", ...settings);
      await queue("add", "pfifo", "limit", "0");
      await resetAlone(cluster, [3], () => queue("delete"));
    },
    failures: [/\n3: .*no node heard it, so check this host first/],
    logged: /^(?!.*is open there).*No node hears this one, so check this host first/s,
  },
  { title: "A host freezes", run: resetMember, failures: [NO_RECORD] },
  { title: "A rolling restart", run: restartEach, failures: [] },
  {
    title: "A rolling restart with a C member, and then a pulled cable",
    withC: [2],
    run: async (cluster) => {
      await restartEach(cluster);
      await loseCarrier(cluster, [3]);
    },
    failures: [/3 left, and returned after a restart.*\n2: could not be asked\n3: eth0 had no carrier/s],
  },
];
