import { describe, expect, it } from "vitest";
import { type Seen, VirtualNetwork, type VirtualNode } from "../src/testing/virtual-network.ts";
import { formatRingId } from "../src/wire/ring-id-field.ts";

/**
 * Whole rings under random loss, partitions, pauses and crashes, in virtual time. The checks look only
 * at what applications saw; labels such as M1 name the properties of spec totem section 19.
 */

interface Incarnation {
  readonly nodeId: number;
  readonly node: VirtualNode;
}

/** The messages delivered between one regular configuration and the next, with the name of that ring. */
interface Stretch {
  readonly ring: string;
  readonly next: string | null;
  readonly together: readonly number[];
  readonly regular: string[];
  readonly transitional: string[];
}

/** The name of a message: sender and number. */
function nameOf(text: string): string {
  return text.slice(0, text.indexOf(" "));
}

function stretches(seen: readonly Seen[]): Stretch[] {
  const result: Stretch[] = [];
  let current: { ring: string; regular: string[]; transitional: string[] } | null = null;
  let pending: { next: string; together: readonly number[] } | null = null;
  for (const event of seen) {
    if (event.kind === "message") {
      if (!current) throw new Error(`message before the first configuration: ${event.text.slice(0, 20)}`);
      const delivered = pending ? current.transitional : current.regular;
      delivered.push(nameOf(event.text));
    } else if (event.change.kind === "transitional") {
      if (pending) throw new Error("two transitional configurations in a row");
      pending = { next: formatRingId(event.change.ringId), together: event.change.members };
    } else {
      if (pending?.next !== formatRingId(event.change.ringId))
        throw new Error("regular configuration without its transitional");
      if (current) result.push({ ...current, next: pending.next, together: pending.together });
      current = { ring: pending.next, regular: [], transitional: [] };
      pending = null;
    }
  }
  if (current) result.push({ ...current, next: null, together: [] });
  return result;
}

/** C1, C4: configurations alternate and ring ids grow. M1: no message is delivered twice. */
function checkIncarnation({ node, nodeId }: Incarnation): void {
  let previous: number | undefined;
  for (const change of node.changes) {
    if (change.kind === "transitional") {
      if (previous !== undefined) expect(change.ringId.sequence).toBeGreaterThan(previous);
      previous = change.ringId.sequence;
    }
    if (change.kind === "regular") expect(change.members).toContain(nodeId);
  }
  expect(new Set(node.messages).size).toBe(node.messages.length);
}

/** M5: nodes that move from one ring to the next together deliver the same messages in between. */
function checkVirtualSynchrony(incarnations: readonly Incarnation[]): void {
  const bySteps = new Map<string, { nodeId: number; stretch: Stretch }>();
  for (const { nodeId, node } of incarnations) {
    for (const stretch of stretches(node.seen)) {
      if (stretch.next === null) continue;
      const step = `${stretch.ring} -> ${stretch.next}: ${stretch.together.join()}`;
      const other = bySteps.get(step);
      if (!other) {
        bySteps.set(step, { nodeId, stretch });
        continue;
      }
      const where = `${step}, nodes ${other.nodeId} and ${nodeId}`;
      expect(stretch.regular, where).toEqual(other.stretch.regular);
      expect(stretch.transitional, where).toEqual(other.stretch.transitional);
    }
  }
}

/** M2: any two nodes deliver their common messages in the same order. */
function checkOrder(incarnations: readonly Incarnation[]): void {
  for (const a of incarnations) {
    const position = new Map(a.node.messages.map((text, i) => [nameOf(text), i]));
    for (const b of incarnations) {
      let last: number | undefined;
      for (const text of b.node.messages) {
        const at = position.get(nameOf(text));
        if (at === undefined) continue;
        if (last !== undefined && at < last)
          throw new Error(`nodes ${a.nodeId} and ${b.nodeId} disagree on the order of ${nameOf(text)}`);
        last = at;
      }
    }
  }
}

function runFaults(seed: number): void {
  const network = new VirtualNetwork(seed);
  const { random } = network;
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
  const nodeCount = 2 + Math.floor(random() * 4);
  const ids = Array.from({ length: nodeCount }, (_, i) => i + 1);
  const settings = { tokenTimeoutMs: 300, tokenWarningPercent: 0 };
  network.jitterMs = random() < 0.5 ? 0 : 2;
  const incarnations: Incarnation[] = [];
  let born = 0;
  const start = (nodeId: number, stored: number): void => {
    const node = network.add(nodeId, ids, settings, stored);
    incarnations.push({ nodeId, node });
    node.start();
    born++;
  };
  for (const id of ids) start(id, 0);
  let counter = 0;
  const talk = (): void => {
    for (const node of network.nodes.values()) {
      if (!node.alive) continue;
      for (let i = Math.floor(random() * 8); i > 0; i--) {
        const maxSize = random() < 0.1 ? 20_000 : 200;
        const size = Math.floor(random() * maxSize);
        node.send(`${node.nodeId}.${born}:${counter} ${"m".repeat(size)}`);
        counter++;
      }
    }
  };
  for (let round = 0; round < 25; round++) {
    talk();
    const dice = random();
    if (dice < 0.15) network.loss = random() * 0.2;
    else if (dice < 0.3) network.loss = 0;
    else if (dice < 0.45)
      network.split(
        ids.filter((id) => id % 2 === 0),
        ids.filter((id) => id % 2 === 1),
      );
    else if (dice < 0.55) network.split(...ids.map((id) => [id]));
    else if (dice < 0.7) network.heal();
    else if (dice < 0.8) network.nodes.get(pick(ids))!.crash();
    else if (dice < 0.95) {
      const dead = ids.map((id) => network.nodes.get(id)!).find((node) => !node.alive);
      if (dead !== undefined) start(dead.nodeId, dead.storedSequence);
    }
    network.run(random() * 600);
  }
  network.heal();
  network.loss = 0;
  const alive = ids.filter((id) => network.nodes.get(id)!.alive);
  if (alive.length > 0) {
    network.runUntil(() => network.isRing(alive), 20_000, `seed ${seed}: one ring of ${alive.join()}`);
    network.run(3000);
    const last = alive.map((id) => {
      const { seen } = network.nodes.get(id)!;
      const lastChange = seen.findLastIndex((event) => event.kind === "change");
      const sinceChange = seen.slice(lastChange + 1);
      return sinceChange.flatMap((event) => (event.kind === "message" ? [nameOf(event.text)] : []));
    });
    for (const names of last) expect(names, `seed ${seed}`).toEqual(last[0]);
  }
  for (const incarnation of incarnations) checkIncarnation(incarnation);
  checkVirtualSynchrony(incarnations);
  checkOrder(incarnations);
}

function runSeed(seed: number): void {
  try {
    runFaults(seed);
  } catch (error) {
    throw new Error(`seed ${seed} failed; replay it with TEST_SEED=${seed} TOTEM_SEEDS=1`, { cause: error });
  }
}

describe("rings under random faults", () => {
  const first = Number(process.env["TEST_SEED"]);
  const count = Number(process.env["TOTEM_SEEDS"] ?? 60);
  const range = `seeds ${first} to ${first + count - 1}`;

  it(`keep order and virtual synchrony, and become one ring again (${range})`, { timeout: 120_000 }, () => {
    for (let seed = first; seed < first + count; seed++) runSeed(seed);
  });
});
