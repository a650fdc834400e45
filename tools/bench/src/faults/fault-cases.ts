import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { ConfigOptions, Lab } from "@corosync/lab";

/** The longest stall, its part after `inject` has ended, the median delay of a message, or the most rings that one node has formed. */
export type Figure = "stall" | "stall after the repair" | "median delay" | "rings";

/** A fault, and what is measured of it. */
export interface FaultCase {
  readonly title: string;
  /** Default 3. The fault strikes the node with the highest number, or the leader of etcd and NATS. */
  readonly nodeCount?: number;
  readonly config?: ConfigOptions;
  /** The programs that send. By default they run on nodes 1 and 2, and send 8 bytes every 10 ms. */
  readonly senders?: {
    readonly nodes: readonly number[];
    readonly intervalMs: number;
    readonly bytes: number;
  };
  /** The hosts at a second site, and the round trip to it. */
  readonly far?: { readonly hosts: readonly number[]; readonly roundTripMs: number };
  /** A row is shown for each. Default: the stall. */
  readonly figures?: readonly Figure[];
  /** How long to watch after the fault. Without it, the run ends when the victim has been excluded. */
  readonly seconds?: number;
  /** Whether etcd and NATS have this case. */
  readonly withStores?: boolean;
  /** Whether C is left out, because it lacks the setting. */
  readonly withoutC?: boolean;
  inject(lab: Lab, victim: Victim, config: ConfigOptions): Promise<unknown>;
}

/** The host that a fault strikes. */
export interface Victim {
  readonly number: number;
  /** Kills its daemon or server. */
  kill(): Promise<unknown>;
}

const BULK_SENDER = join(import.meta.dirname, "../../dist/faults/bulk-sender.js");
const TWO_LINKS = { links: 2 };
const others = ({ hosts }: Lab, { number }: Victim) =>
  hosts.map((host) => host.number).filter((one) => one !== number);
const kill: FaultCase["inject"] = (_lab, victim) => victim.kill();
const silence: FaultCase["inject"] = (lab, victim) => lab.cut([victim.number], others(lab, victim));

const FAST_FAILOVER = { totem: { trust_port_unreachable: "yes" } };
const FAILURE_TIMEOUT = { totem: { failure_timeout: 800 } };

/** Node 1 sends 50 messages a second, while the lines of these hosts lose a fraction of their packets. */
function longLine(roundTripMs: number, lossy: readonly number[], loss: number, bytes: number) {
  return {
    far: { hosts: [3], roundTripMs },
    senders: { nodes: [1], intervalMs: 20, bytes },
    figures: ["median delay", "stall"],
    seconds: 30,
    inject: (lab) => Promise.all(lossy.map((number) => lab.linkLoss(number, 0, loss))),
  } satisfies Omit<FaultCase, "title">;
}

export const FAULT_CASES: readonly FaultCase[] = [
  { title: "a daemon is killed, its host stays up", withStores: true, inject: kill },
  {
    title: "the same with `trust_port_unreachable: yes`",
    config: FAST_FAILOVER,
    withoutC: true,
    inject: kill,
  },
  { title: "the same with 16 nodes", config: FAST_FAILOVER, nodeCount: 16, inject: kill },
  {
    title: "the same with 3 nodes, one of the others 200 ms away",
    config: FAST_FAILOVER,
    far: { hosts: [2], roundTripMs: 200 },
    inject: kill,
  },
  { title: "a host goes silent", inject: silence },
  {
    title: "the same with `failure_timeout: 800`",
    config: FAILURE_TIMEOUT,
    withStores: true,
    withoutC: true,
    inject: silence,
  },
  {
    title: "an outage of 18 s between two nodes, with `token: 30000`",
    nodeCount: 2,
    config: { tokenTimeoutMs: 30_000 },
    senders: { nodes: [1], intervalMs: 100, bytes: 8 },
    figures: ["stall after the repair", "rings"],
    seconds: 30,
    async inject(lab) {
      await lab.cut([1], [2]);
      await pause(18_000);
      await lab.heal();
    },
  },
  {
    title: "one of two links is cut",
    config: TWO_LINKS,
    seconds: 6,
    inject: (lab, { number }) => lab.linkLoss(number, 0, 1),
  },
  {
    title: "the preferred of two links loses 20 %, all nodes send",
    config: TWO_LINKS,
    senders: { nodes: [1, 2, 3], intervalMs: 50, bytes: 200 },
    seconds: 30,
    inject: (lab, { number }) => lab.linkLoss(number, 0, 0.2),
  },
  {
    title: "the link in use loses 2 %",
    figures: ["median delay"],
    seconds: 20,
    inject: (lab, { number }) => lab.linkLoss(number, 0, 0.02),
  },
  {
    title: "the only link to one node loses 10 %",
    seconds: 30,
    inject: (lab, { number }) => lab.linkLoss(number, 0, 0.1),
  },
  {
    title: "other traffic fills one node's line of 10 Mbit/s",
    figures: ["median delay", "stall", "rings"],
    seconds: 20,
    async inject(lab, { number }) {
      const host = lab.host(number);
      const addQueue = (queue: string) => host.run(`tc qdisc add dev eth0 ${queue}`.split(" "));
      await addQueue("root handle 1: tbf rate 10mbit burst 16k limit 2m");
      await addQueue("parent 1:1 pfifo_fast");
      const sender = host.spawn([process.execPath, BULK_SENDER, lab.host(1).address, "20"], "bulk sender");
      await sender.waitForLog(/^ready$/);
    },
  },
  {
    title: "the link in use is removed by a reload",
    config: { ...TWO_LINKS, preferredLink: 1 },
    seconds: 3,
    async inject(lab, _victim, { preferredLink: _, ...config }) {
      lab.writeConfig({ ...config, links: 1 });
      await lab.host(1).run(["/usr/sbin/corosync-cfgtool", "-R"]);
    },
  },
  {
    title: "two sites meet twice, one path 2 s later than the others",
    nodeCount: 4,
    far: { hosts: [3, 4], roundTripMs: 200 },
    senders: { nodes: [1, 3, 4], intervalMs: 200, bytes: 200 },
    figures: ["rings", "stall"],
    seconds: 0,
    async inject(lab) {
      const form = (...rings: number[][]) =>
        Promise.all(
          rings.flatMap((ring) => ring.map((number) => lab.node(number).waitForMembers(ring, 60_000))),
        );
      const lose = (one: number, other: number) => lab.host(one).loseFrom(lab.host(other).address);
      for (let round = 0; round < 2; round++) {
        await Promise.all(
          [1, 2].flatMap((near) => [3, 4].flatMap((far) => [lose(near, far), lose(far, near)])),
        );
        await form([1, 2], [3, 4]);
        await pause(3000);
        await lab.heal();
        await Promise.all([lose(2, 4), lose(4, 2)]);
        await pause(2000);
        await lab.heal();
        await form([1, 2, 3, 4]);
        await pause(2000);
      }
    },
  },
  { title: "a round trip of 50 ms, 0.5 % loss, 400 kB/s", ...longLine(50, [3], 0.005, 8000) },
  { title: "the same with loss on all three lines", ...longLine(50, [1, 2, 3], 0.005, 8000) },
  { title: "a round trip of 100 ms, 0.1 % loss, 200 kB/s", ...longLine(100, [3], 0.001, 4000) },
  {
    title: "two nodes do not reach each other, with `failure_timeout: 800`",
    config: FAILURE_TIMEOUT,
    senders: { nodes: [1], intervalMs: 10, bytes: 8 },
    seconds: 15,
    inject: (lab) => lab.cut([2], [3]),
  },
  {
    title: "1 MB goes to a node behind 10 Mbit/s, with `failure_timeout: 800`",
    config: FAILURE_TIMEOUT,
    senders: { nodes: [1], intervalMs: 3000, bytes: 1_000_000 },
    figures: ["rings"],
    seconds: 18,
    async inject(lab, { number }) {
      const shape = ["root", "tbf", "rate", "10mbit", "burst", "20kb", "latency", "2s"];
      await lab.spawnAtSwitch(["tc", "qdisc", "add", "dev", lab.identity.portName(number), ...shape], "tc")
        .exited;
    },
  },
];
