import type { Lab } from "@corosync/lab";
import { median } from "../sample-table.ts";
import { type Contender, RingCluster } from "./ring-cluster.ts";

export type { Contender };

export interface RoundSettings {
  /** Token timeout in milliseconds. */
  readonly token: number;
  /** Bytes of the messages that load the ring. */
  readonly size: number;
  /** How long the load is measured. */
  readonly seconds: number;
  /** Largest cluster with clients on all nodes. */
  readonly fullLoadNodes: number;
}

/** A round's measurements by name, in milliseconds. A value is undefined if the ring was lost throughout. */
export type RingMeasures = Readonly<Record<string, number | undefined>>;

const SINGLE_MESSAGES = 5;
/** How often each node is lost in each way, in each round. */
const LOSSES = 3;
/** Longer than the rotations after a message and the hold that follows. */
const SINGLE_PAUSE_MS = 1000;

/** Starts a cluster, takes all measurements on it, and stops it. */
export async function measureRound(
  lab: Lab,
  contender: Contender,
  { token, size, seconds, fullLoadNodes }: RoundSettings,
): Promise<RingMeasures> {
  await using cluster = new RingCluster(lab, contender, token);
  const { startedMs, upMs, formedMs } = await cluster.startAll();
  await cluster.settle();

  const ringsBefore = cluster.ringCount;
  const loadedRotation = await cluster.loaded(1, size, seconds);
  const nodeCount = lab.hosts.length;
  const fullRotation =
    nodeCount <= fullLoadNodes ? await cluster.loaded(nodeCount, size, seconds) : undefined;
  // This comes after the load, so that V8 has already compiled the token path.
  const idleLatency = await cluster.idleLatency(SINGLE_MESSAGES, SINGLE_PAUSE_MS);
  const lostRings = cluster.ringCount - ringsBefore;

  const failover: number[] = [];
  const leave: number[] = [];
  const join: number[] = [];
  for (let loss = 0; loss < LOSSES; loss++) {
    failover.push(await lossOfLast(cluster, "SIGKILL"));
    join.push(await returnOfLast(cluster));
    leave.push(await lossOfLast(cluster, "SIGTERM"));
    join.push(await returnOfLast(cluster));
  }
  return {
    "all start: from the last one up to the ring of all": formedMs - upMs,
    "all start: from the start of the processes": formedMs - startedMs,
    "one joins: from its interface up to the ring of all": median(join),
    "one is killed: to the ring of the others": median(failover),
    "one gets SIGTERM: to the ring of the others": median(leave),
    "a message on an idle ring, back at its sender": idleLatency,
    "token rotation, one client sending": loadedRotation,
    "token rotation, clients on all nodes sending": fullRotation,
    "rings formed anew under load (a count)": lostRings,
  };
}

async function returnOfLast(cluster: RingCluster): Promise<number> {
  cluster.start(cluster.last);
  const formedMs = await cluster.formed([...cluster.others, cluster.last]);
  await cluster.settle();
  return formedMs - cluster.upMs(cluster.last);
}

async function lossOfLast(cluster: RingCluster, signal: "SIGKILL" | "SIGTERM"): Promise<number> {
  const fromMs = Date.now();
  const [, formedMs] = await Promise.all([
    cluster.node(cluster.last).kill(signal),
    cluster.formed(cluster.others),
  ]);
  await cluster.settle();
  return formedMs - fromMs;
}
