import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { execute } from "../execute.ts";
import { CDevice } from "../quorum-device.ts";
import type { FaultCluster } from "./fault-cluster.ts";

/** A fault that is over when the doctor runs. Each gets a new cluster of three nodes with one link. */
export interface PastFault {
  readonly title: string;
  /** The hosts that run C Corosync. */
  readonly withC?: readonly number[];
  /** Causes the fault, resets the hosts that would be fenced, and repairs it. */
  run(cluster: FaultCluster): Promise<unknown>;
  /** One pattern for each failure that must be listed. It sees the cause, who was lost, and then lines such as `1,2: TEXT`. */
  readonly failures: readonly RegExp[];
  /** Matches the log of node 3's first daemon. */
  readonly logged?: RegExp;
}

const EXCLUSION_LIMIT_MS = 60_000;
/** Sends 2.7 Mbit/s to the discard port of an address. */
const BACKUP = `const socket = require("node:dgram").createSocket({ type: "udp4", sendBufferSize: 1 << 22 });
setInterval(() => { for (let i = 0; i < 12; i++) socket.send(Buffer.alloc(1400), 9, process.argv[1]); }, 50);`;

/** Stops the clocks of a Node program while it is suspended, as a hypervisor does when it pauses a machine. */
const STOPPED_CLOCKS = `const [now, Real] = [performance.now.bind(performance), Date];
let [lastMs, lostMs] = [now(), 0];
performance.now = () => {
  const nowMs = now();
  if (nowMs - lastMs > 5000) lostMs += nowMs - lastMs;
  lastMs = nowMs;
  return nowMs - lostMs;
};
globalThis.Date = class extends Real {
  static now = () => Math.round(performance.timeOrigin + performance.now());
  constructor(...values) { super(...(values.length > 0 ? values : [Date.now()])); }
};`;

/** Waits until a host's file has a record with this text, as it does long before a real fencing. */
async function stored(cluster: FaultCluster, number: number, text: string): Promise<void> {
  const script = `until grep -qsF "$0" /var/lib/corosync/membership_history_${number}; do sleep 0.1; done`;
  await cluster.run(number, "sh", "-c", script, text);
}

/** Kills a host's daemon, and gives the host a new boot id. */
async function powerOff(cluster: FaultCluster, number: number): Promise<void> {
  await cluster.lab.node(number).kill();
  const script = 'echo "$0" >/run/boot_id && mount --bind /run/boot_id /proc/sys/kernel/random/boot_id';
  await cluster.run(number, "sh", "-c", script, randomUUID());
}

/** Resets hosts once each is alone and has stored that. */
async function resetAlone(cluster: FaultCluster, numbers: readonly number[], repair: () => Promise<unknown>) {
  const others = cluster.numbers.filter((number) => !numbers.includes(number));
  await cluster.lab.waitForRing(others, EXCLUSION_LIMIT_MS);
  for (const number of numbers) {
    await cluster.lab.waitForRing([number], EXCLUSION_LIMIT_MS);
    await stored(cluster, number, "quorumLost");
    await powerOff(cluster, number);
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
  await powerOff(cluster, 3);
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

/** Attaches the switch's end of host 3's cable to the switch, or detaches it. Either way the host has a carrier. */
function setForwarding({ lab: { identity } }: FaultCluster, state: "off" | "on"): Promise<unknown> {
  const master = state === "on" ? ["master", "bridge"] : ["nomaster"];
  return execute("ip", ["-n", identity.switchNamespace, "link", "set", identity.portName(3), ...master]);
}

const HOST_DOWN =
  /^the host of \S+3 lost power.*after a reboot.*\n3: the daemon started; .*journalctl -b [0-9a-f]{32} -e/s;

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
    failures: [
      /^(?!.*answers from)the daemon on \S+3, or its whole host, was paused for.*left the cluster, and returned at/s,
      HOST_DOWN,
    ],
  },
  {
    title: "A cable is pulled",
    run: (cluster) => loseCarrier(cluster, [3]),
    failures: [
      /^eth0 on \S+3 had no carrier\n\S+3 left the cluster, and returned after a reboot.*\n3: eth0 had no carrier/s,
    ],
    logged: /eth0 had no carrier/,
  },
  {
    title: "The switch reboots, and all hosts are reset",
    run: (cluster) => loseCarrier(cluster, [1, 2, 3]),
    failures: [
      /^eth0 on \S+1, \S+2 and \S+3 had no carrier.*lost contact with each other until.*\n1,2,3: eth0 had no carrier/s,
    ],
  },
  {
    title: "A host loses its address",
    run: async (cluster) => {
      const change = (verb: string) =>
        cluster.run(3, "ip", "address", verb, `${cluster.lab.host(3).address}/24`, "dev", "eth0");
      await change("delete");
      await resetAlone(cluster, [3], () => change("add"));
    },
    failures: [/^the address of link 0 was missing on \S+3.*\n3: the host's address [\d.]+\.3 was missing/s],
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
    failures: [/^link 0 between \S+3 and the other nodes was probably congested: answers took [\d.]+ s/],
  },
  {
    title: "A daemon is killed",
    run: async (cluster) => {
      await stored(cluster, 3, '"members":[1,2,3]');
      await cluster.lab.node(3).kill();
      await cluster.waitForRing([1, 2]);
      cluster.lab.host(3).start("ts");
    },
    failures: [
      /^the daemon on \S+3 was killed or crashed while.*\n3: the daemon started; .*the host kept running/s,
    ],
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
    failures: [
      /^\S+3 lost quorum, because too few.*\n3: \S+1 shut down\n3: \S+2 shut down\n3: quorum was lost\n/s,
    ],
  },
  {
    title: "A host's network card stops sending",
    run: async (cluster) => {
      const queue = (verb: string, ...settings: string[]) =>
        cluster.run(3, "tc", "qdisc", verb, "dev", "eth0", "root", ...settings);
      await queue("add", "pfifo", "limit", "0");
      await resetAlone(cluster, [3], () => queue("delete"));
    },
    failures: [/^the packets from \S+3 did not arrive/],
    logged: /^(?!.*is open there).*No other node is receiving this node's packets, so check this host first/s,
  },
  { title: "A host freezes", run: resetMember, failures: [HOST_DOWN] },
  {
    title: "A host stalls for longer and longer",
    run: async (cluster) => {
      const { pid } = cluster.lab.node(3);
      for (const stallMs of [1000, 1500, 2000, 2500]) {
        process.kill(pid, "SIGSTOP");
        await sleep(stallMs);
        process.kill(pid, "SIGCONT");
        await sleep(200);
      }
      await stored(cluster, 3, "paused");
      await resetMember(cluster);
    },
    failures: [/^the host of \S+3 kept stalling/],
  },
  {
    title: "Another host takes the address",
    run: async (cluster) => {
      const { lab } = cluster;
      // The switch itself takes it, and answers for a host that it has cut off.
      const change = (verb: string) =>
        execute("ip", [
          "-n",
          lab.identity.switchNamespace,
          "address",
          verb,
          `${lab.host(3).address}/24`,
          "dev",
          "bridge",
        ]);
      const forgetNeighbours = () =>
        Promise.all([1, 2].map((id) => cluster.run(id, "ip", "neighbour", "flush", "all")));
      await change("add");
      await setForwarding(cluster, "off");
      await forgetNeighbours();
      await resetAlone(cluster, [3], async () => {
        await change("delete");
        await setForwarding(cluster, "on");
        await forgetNeighbours();
      });
    },
    failures: [/^(?!.*port was closed)another host had the address of \S+3/s],
  },
  {
    title: "A hypervisor pauses a machine and its clocks",
    run: async (cluster) => {
      await cluster.lab.node(3).stop();
      await cluster.waitForRing([1, 2]);
      const preload = `data:text/javascript,${encodeURIComponent(STOPPED_CLOCKS)}`;
      cluster.lab.host(3).start("ts", { nodeArgs: ["--import", preload] });
      await cluster.waitUntilHealthy();
      await suspendUntilExcluded(cluster);
      process.kill(cluster.lab.node(3).pid, "SIGCONT");
    },
    failures: [/^the machine of \S+3 was probably paused/],
  },
  {
    title: "The quorum server fails while a node is stopped",
    run: async (cluster) => {
      const { lab } = cluster;
      for (const host of lab.hosts) await host.node.stop();
      cluster.writeConfig({ quorumDevice: { model: "net", votes: 1 } });
      for (const host of lab.hosts) host.start("ts");
      await cluster.waitUntilHealthy();
      const devices = await Promise.all([1, 3].map((number) => CDevice.start(lab.host(number), "Qdevice")));
      await lab.node(2).stop();
      await cluster.waitForRing([1, 3]);
      await Promise.all(devices.map((device) => device.withhold()));
      await Promise.all([1, 3].map((number) => stored(cluster, number, "withoutDeviceVote")));
      await Promise.all([1, 3].map((number) => powerOff(cluster, number)));
      cluster.writeConfig();
      for (const number of cluster.numbers) lab.host(number).start("ts");
    },
    failures: [/^\S+1 and \S+3 lost quorum, because the quorum device gave no vote/],
  },
  {
    title: "A carrier returns, but the port then blocks",
    run: async (cluster) => {
      await setForwarding(cluster, "off");
      await cluster.lab.host(3).setCarrier("off");
      await cluster.lab.host(3).setCarrier("on");
      await resetAlone(cluster, [3], () => setForwarding(cluster, "on"));
    },
    failures: [/^eth0 on \S+3 lost its carrier for a short time/],
  },
  {
    title: "A node starts with a wrong key",
    run: async (cluster) => {
      const host = cluster.lab.host(3);
      const key = readFileSync(join(host.directory, "etc/authkey"));
      cluster.otherKey(3);
      await host.node.stop();
      host.start("ts");
      await Promise.all(cluster.numbers.map((number) => stored(cluster, number, "undecryptable")));
      await host.node.stop();
      host.writeEtc("authkey", key, 0o400);
      host.start("ts");
    },
    failures: [/^the key, cipher or hash of \S+3 differed/],
  },
  {
    title: "A host's link loses most packets",
    run: async (cluster) => {
      await cluster.lab.linkLoss(3, 0, 0.7);
      await cluster.lab.waitForRing([1, 2], EXCLUSION_LIMIT_MS);
      await cluster.lab.heal();
    },
    failures: [/^link 0 between \S+3 and the other nodes lost many packets/],
  },
  {
    title: "The network drops all packets of a host",
    run: async (cluster) => {
      await cluster.lab.cut([1, 2], [3]);
      await resetAlone(cluster, [3], () => cluster.lab.heal());
    },
    failures: [/^the network between \S+3 and the other nodes failed/],
  },
  { title: "A rolling restart", run: restartEach, failures: [] },
  {
    title: "A rolling restart with a C member, and then a pulled cable",
    withC: [2],
    run: async (cluster) => {
      await restartEach(cluster);
      await loseCarrier(cluster, [3]);
    },
    failures: [
      /^eth0 on \S+3 had no carrier\n\S+3 left the cluster, and returned after a reboot.*\n2: the doctor could not get/s,
    ],
  },
];
