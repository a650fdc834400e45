/**
 * clients-bench --seconds S
 *
 * Counts how often the token reaches this node, first without clients and right afterwards under a client load. Prints
 * one line for each load, with all rates per second:
 *   result LOAD ALONE BESIDE DONE
 * `churn` is a client that connects, joins a group and disconnects in a loop: DONE counts the iterations.
 * `groups` is 1,000 members in groups of 20, each of which multicasts once a second: DONE counts the messages that
 * returned to their senders. `readers` is 20 members of one group that gets 1,000 messages of 1 kB a second, and
 * `stalled` is the same with members that never read: DONE counts the messages that returned to the sender, which does
 * read. The clients of a load connect before the measurement begins.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type Cluster, type CpgGroup, connect } from "@corosync/client";
import { numberArguments } from "../number-arguments.ts";

const WARMUP_MS = 300;
/** The interval between messages, short enough that the token is never held. */
const TICK_MS = 50;
const MEMBER_COUNT = 1000;
const GROUP_SIZE = 20;
/** Messages per second to the group of readers. */
const FAN_OUT_RATE = 1000;
/** Long enough that one second of messages overflows each member's socket buffer. */
const LONG_MESSAGE = new Uint8Array(1000);
/** The number of clients that connect concurrently. */
const AT_ONCE = 50;
const MESSAGE = new Uint8Array(64);

/** Clients at work. */
interface Load {
  /** The number of operations so far. */
  done(): number;
  end(): Promise<void>;
}

const NO_LOAD: Load = { done: () => 0, end: () => Promise.resolve() };

function churn(): Load {
  let running = true;
  let iterations = 0;
  const loop = (async () => {
    while (running) {
      const client = await connect({ services: ["cpg"] });
      await client.cpg.join("churn");
      await client.close();
      iterations++;
    }
  })();
  const end = () => {
    running = false;
    return loop;
  };
  return { done: () => iterations, end };
}

async function groups(cluster: Cluster): Promise<Load> {
  let returned = 0;
  const members: CpgGroup[] = [];
  const join = async (pid: number) => {
    const message = (_nodeId: number, sender: number) => {
      if (sender === pid) returned++;
    };
    members.push(
      await cluster.cpg.join(`groups ${pid % (MEMBER_COUNT / GROUP_SIZE)}`, { pid, receiver: { message } }),
    );
  };
  for (let pid = 1; pid <= MEMBER_COUNT; pid += AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, (_, i) => join(pid + i)));
  let next = 0;
  const sending = setInterval(() => {
    for (let i = 0; i < (MEMBER_COUNT * TICK_MS) / 1000; i++)
      members[next++ % MEMBER_COUNT]!.tryMulticast(MESSAGE);
  }, TICK_MS);
  const end = async () => {
    clearInterval(sending);
    await Promise.all(members.map((member) => member.close()));
  };
  return { done: () => returned, end };
}

/** @param reads whether the members read their messages */
async function fanOut(cluster: Cluster, reads: boolean): Promise<Load> {
  let returned = 0;
  const group = `readers ${reads}`;
  const sender = await cluster.cpg.join(group, {
    pid: MEMBER_COUNT + 1,
    receiver: { message: () => returned++ },
  });
  const take = reads ? { receiver: { message: () => undefined } } : { maxQueuedBytes: 1 };
  const members = await Promise.all(
    Array.from({ length: GROUP_SIZE }, (_, pid) => cluster.cpg.join(group, { pid: pid + 1, ...take })),
  );
  const sending = setInterval(() => {
    for (let i = 0; i < (FAN_OUT_RATE * TICK_MS) / 1000; i++) sender.tryMulticast(LONG_MESSAGE);
  }, TICK_MS);
  const end = async () => {
    clearInterval(sending);
    await Promise.all([sender, ...members].map((member) => member.close()));
  };
  return { done: () => returned, end };
}

/** Measures token rotations and client operations per second. */
async function pace(
  cluster: Cluster,
  load: Load,
  seconds: number,
): Promise<{ rotations: number; done: number }> {
  const sample = async () => {
    const { value } = await cluster.cmap.statistics.get("stats.srp.orf_token_rx");
    return { rotations: Number(value), ms: performance.now(), done: load.done() };
  };
  await pause(WARMUP_MS);
  const before = await sample();
  await pause(seconds * 1000);
  const after = await sample();
  const elapsedSeconds = (after.ms - before.ms) / 1000;
  return {
    rotations: (after.rotations - before.rotations) / elapsedSeconds,
    done: (after.done - before.done) / elapsedSeconds,
  };
}

/** Measures a load against a fresh baseline, because a shared machine may be half as fast a moment later. */
async function measure(name: string, start: () => Load | Promise<Load>, cluster: Cluster, seconds: number) {
  const alone = await pace(cluster, NO_LOAD, seconds);
  const load = await start();
  const beside = await pace(cluster, load, seconds);
  await load.end();
  const numbers = [alone.rotations, beside.rotations, beside.done].map((number) => number.toFixed(1));
  process.stdout.write(`result ${name} ${numbers.join(" ")}\n`);
}

const { seconds } = numberArguments({ seconds: Number.NaN });
await using cluster = await connect({ services: ["cpg", "cmap"] });
const ticker = await cluster.cpg.join("ticker");
const ticking = setInterval(() => ticker.tryMulticast(MESSAGE), TICK_MS);
await measure("churn", churn, cluster, seconds);
await measure("readers", () => fanOut(cluster, true), cluster, seconds);
await measure("stalled", () => fanOut(cluster, false), cluster, seconds);
await measure("groups", () => groups(cluster), cluster, seconds);
clearInterval(ticking);
