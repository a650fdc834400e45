import { CounterWindow, ReplayGuard } from "@corosync/crypto/internal";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import type { Fault } from "../src/index.ts";
import { PROFILES, runSimulation } from "../src/internal.ts";
import type { Packet } from "../src/network/packet.ts";
import { NodeDriver } from "../src/node/node-driver.ts";
import { SeededRandom } from "../src/runtime/seeded-random.ts";
import type { TraceEvent } from "../src/runtime/trace.ts";
import type { Workload } from "../src/workloads/workload.ts";
import { expectPasses } from "./run-cluster.ts";

const SEED_COUNT = Number(process.env["REPLAY_SEEDS"] ?? 6);
const FIRST_SEED = Number(process.env["TEST_SEED"] ?? 1);
/** Within this time of a node's death or start, its links have changed and the living nodes have one ring. */
const SETTLE_MS = 3500;
const TOKEN_MS = 1000;
const CONSENSUS_MS = 1200;
/**
 * The time that is allowed for a new ring, after a dead node's timeouts have expired. A packet that its receiver had
 * missed is accepted once, as a sign of life. The ring then ends over unanswered probes, 200 ms later (seed 785).
 */
const FORMING_MS = 300;
const FIRST_FAULT_MS = 4000;
const PHASE_MS = 4500;
const REPLAYS_PER_MS = 0.4;

/** A network that keeps every packet, and sends any of them again, to any node and on any link. */
class ReplayingNetwork implements Workload {
  cluster!: Cluster;
  replayed = 0;
  readonly #recording: { readonly from: number; readonly packet: Packet }[] = [];
  #hasEnded = false;

  constructor(readonly random: SeededRandom) {}

  engines = () => [];
  settled = async () => undefined;

  start(cluster: Cluster): void {
    this.cluster = cluster;
    const { random } = this;
    const { network, scheduler, settings } = cluster.context;
    const send = network.send.bind(network);
    network.send = (from, to, packet) => {
      packet.holders++;
      this.#recording.push({ from, packet });
      send(from, to, packet);
    };
    const replay = (): void => {
      if (this.#hasEnded) return;
      scheduler.queue.after((2 * random.next()) / REPLAYS_PER_MS, replay);
      // Half are among the latest, which are still in the window.
      const range = Math.min(this.#recording.length, random.pick([200, Number.POSITIVE_INFINITY]));
      const recorded = this.#recording.at(-1 - random.below(range));
      if (recorded === undefined) return;
      const { buffer, span, message, part, parts } = recorded.packet;
      const link = random.below(Math.max(1, settings.links));
      const copy = Object.assign(network.pool.copy(buffer, 0, span.length), { link, message, part, parts });
      const from = random.chance(0.9) ? recorded.from : random.pick(cluster.ids);
      // From a forged address, knet is not expected to deliver it.
      if (from !== recorded.from) copy.message = null;
      send(from, random.pick(cluster.ids.filter((id) => id !== from)), copy);
      network.pool.release(copy);
      this.replayed++;
    };
    replay();
  }

  end(): void {
    this.#hasEnded = true;
  }
}

/** Runs a cluster in which one or two nodes restart, and returns the first event that these restarts do not explain. */
async function effectOfReplay(seed: number): Promise<string | null> {
  const random = new SeededRandom(Math.imul(seed, 0x9e3779b1));
  const nodeCount = 3 + random.below(2);
  const draw = (atMs: number, forMs: number): Fault => {
    const kind = random.pick(["crash", "kill", "leave"] as const);
    return { kind, atMs, forMs, node: 1 + random.below(nodeCount), forgets: false };
  };
  const faults = random.chance(0.5)
    ? [draw(FIRST_FAULT_MS, PHASE_MS)]
    : [0, 1].map((phase) => draw(FIRST_FAULT_MS + phase * PHASE_MS, random.below(300)));
  const network = new ReplayingNetwork(random);
  /** When each node has last died or started. */
  const changedMs = new Map<number, number>();
  const now = () => network.cluster.context.scheduler.nowMs;
  const hasChanged = (nodeId: number) => now() - changedMs.get(nodeId)! < SETTLE_MS;
  const fail = (effect: string): never => {
    throw new Error(`at ${Math.round(now())} ms: ${effect}`);
  };
  const isAlive = (nodeId: number) => network.cluster.node(nodeId).alive;
  /** The nodes that have installed the ring of all living nodes since the last change. */
  const settled = new Set<number>();
  let down: { readonly nodeId: number; readonly atMs: number } | null = null;
  const check = ({ nowMs, nodeId, kind, text }: TraceEvent): void => {
    const effect = () => fail(`node ${nodeId}: ${kind} ${text}`);
    // Totem itself drops most duplicates. But they pass for signs of life, and so keep a dead node in the ring.
    const limitMs = (profile.failureTimeoutMs || TOKEN_MS + CONSENSUS_MS) + FORMING_MS;
    if (down !== null && nowMs - down.atMs > limitMs && settled.size < nodeCount - 1)
      fail(`node ${down.nodeId} is not excluded ${limitMs} ms after its death`);
    if (kind === "start" || kind === "fault") {
      const changed = kind === "start" ? nodeId : Number(/node (\d+)/.exec(text)![1]);
      changedMs.set(changed, nowMs);
      down = kind === "fault" ? { nodeId: changed, atMs: nowMs } : null;
      settled.clear();
    } else if (kind === "regular") {
      const living = network.cluster?.ids.filter(isAlive) ?? [];
      if (settled.has(nodeId) || (nowMs > 0 && !network.cluster.ids.some(hasChanged))) effect();
      if (text.endsWith(`: ${living.join(" ")}`)) settled.add(nodeId);
    } else if (kind === "log") {
      const [, peer, state] = /host: (\d+) link: \d is (up|down)/.exec(text) ?? [];
      if (peer === undefined) return;
      const isExplained =
        state === "up" ? hasChanged(nodeId) || hasChanged(Number(peer)) : hasChanged(Number(peer));
      if (!isExplained) effect();
    }
  };
  const { suspect } = NodeDriver.prototype;
  const spy = vi.spyOn(NodeDriver.prototype, "suspect").mockImplementation(function (
    this: NodeDriver,
    nodeId,
    evidence,
  ) {
    const isExplained = hasChanged(nodeId) || (evidence === "refused" && !isAlive(nodeId));
    if (!isExplained) fail(`node ${nodeId} is suspected: ${evidence}`);
    suspect.call(this, nodeId, evidence);
  });
  const profile = {
    ...PROFILES.calm,
    links: seed % 3,
    encryption: 1,
    tokenTimeoutMs: TOKEN_MS,
    failureTimeoutMs: random.pick([0, 400]),
    load: random.pick([0, 5]),
    messageBytes: 3000,
  };
  const durationMs = FIRST_FAULT_MS + 2 * PHASE_MS;
  const { violation } = await runSimulation({
    seed,
    nodeCount,
    durationMs,
    profile,
    faults,
    workload: network,
    check,
  }).finally(() => spy.mockRestore());
  if (violation !== null) return violation.message;
  expect(network.replayed).toBeGreaterThan(4000);
  return null;
}

describe("packets that the network sends again (spec replay)", () => {
  const seeds = Array.from({ length: SEED_COUNT }, (_, i) => FIRST_SEED + i);

  it.each(seeds)(
    "cause no ring, no change of a link, no suspicion and no late exclusion: seed %d",
    async (seed) => {
      expect(await effectOfReplay(seed)).toBeNull();
    },
  );

  function takeOut(part: "window" | "challenge"): void {
    const { judge } = ReplayGuard.prototype;
    const spy =
      part === "window"
        ? vi.spyOn(CounterWindow.prototype, "take").mockReturnValue("fresh")
        : vi.spyOn(ReplayGuard.prototype, "judge").mockImplementation(function (
            this: ReplayGuard,
            ...packet
          ) {
            const verdict = judge.call(this, ...packet);
            return verdict === "unproven" ? "fresh" : verdict;
          });
    onTestFinished(() => spy.mockRestore());
  }

  it.each([
    ["window", "udpu", 3],
    ["window", "knet", 2],
    ["challenge", "udpu", 3],
    ["challenge", "knet", 2],
  ] as const)(
    "are noticed by a sweep of eight seeds when the %s is taken out, over %s",
    async (part, _transport, firstSeed) => {
      takeOut(part);
      // knet's own window drops most duplicates, so only about half of its seeds show an effect.
      let effect: string | null = null;
      for (let i = 0; i < 8; i++) effect ??= await effectOfReplay(firstSeed + 3 * i);
      expect(effect).toMatch(/regular|excluded|link|suspected|K1/);
    },
  );
});

describe("replay protection", () => {
  it.each([0, 2])("keeps no node out under chaos, with %d links of knet", async (links) => {
    const change = { ...PROFILES.chaos, links, encryption: 1, tokenTimeoutMs: 1000 };
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT / 6; seed++)
      await expectPasses({ seed, nodeCount: 3 + (seed % 3), change: { ...change, cTiming: seed % 2 } });
  });
});
