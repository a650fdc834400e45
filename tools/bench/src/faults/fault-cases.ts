import type { ConfigOptions, Lab } from "@corosync/lab";

/** A row of the table. */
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
  /** Whether the row shows the median delay of a message instead of the stall. */
  readonly isMedian?: boolean;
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

const TWO_LINKS = { links: 2 };
const others = ({ hosts }: Lab, { number }: Victim) =>
  hosts.map((host) => host.number).filter((one) => one !== number);
const kill: FaultCase["inject"] = (_lab, victim) => victim.kill();
const silence: FaultCase["inject"] = (lab, victim) => lab.cut([victim.number], others(lab, victim));

export const FAULT_CASES: readonly FaultCase[] = [
  { title: "a daemon is killed, its host stays up", withStores: true, inject: kill },
  { title: "the same with 16 nodes", nodeCount: 16, inject: kill },
  { title: "a host goes silent", inject: silence },
  {
    title: "the same with `failure_timeout: 800`",
    config: { totem: { failure_timeout: 800 } },
    withStores: true,
    withoutC: true,
    inject: silence,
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
    title: "the link in use loses 2 %: median delay",
    isMedian: true,
    seconds: 20,
    inject: (lab, { number }) => lab.linkLoss(number, 0, 0.02),
  },
  {
    title: "the only link to one node loses 10 %",
    seconds: 30,
    inject: (lab, { number }) => lab.linkLoss(number, 0, 0.1),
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
];
