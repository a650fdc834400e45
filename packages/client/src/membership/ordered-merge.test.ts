import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type MembershipEvent, type Position, type PositionedEvent, STEP } from "./event-order.ts";
import { type MergeInput, mergeInOrder } from "./ordered-merge.ts";

/** A fake event, identified by its service and a text. */
const fakeEvent = (service: "quorum" | "votequorum" | "cpg", text: string): MembershipEvent =>
  ({ type: service, event: { text } }) as unknown as MembershipEvent;
const textOf = (event: MembershipEvent): string =>
  "event" in event ? (event.event as unknown as { text: string }).text : event.type;

const LOST: PositionedEvent = {
  position: null,
  event: { type: "disconnected", error: new Error("gone") as never },
};
const BACK: PositionedEvent = { position: null, event: { type: "reconnected" } };

/** A connection on which events arrive when the test says so. */
class Arrivals implements AsyncIterator<PositionedEvent> {
  #waiting: PositionedEvent[] = [];
  #ended = false;
  #wake: () => void = () => undefined;

  arrive(...events: PositionedEvent[]): void {
    this.#waiting.push(...events);
    this.#wake();
  }

  end(): void {
    this.#ended = true;
    this.#wake();
  }

  async next(): Promise<IteratorResult<PositionedEvent>> {
    while (this.#waiting.length === 0 && !this.#ended)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    const value = this.#waiting.shift();
    return value === undefined ? { done: true, value: undefined } : { done: false, value };
  }
}

const STEPS: readonly (readonly number[])[] = [
  [STEP.configuration],
  [STEP.members, STEP.decision],
  [STEP.voters, STEP.votes],
];
const CPG = 0;
const QUORUM = 1;
const VOTEQUORUM = 2;
const SERVICE_OF_STEP = [CPG, CPG, QUORUM, VOTEQUORUM, QUORUM, VOTEQUORUM] as const;
const NAMES = ["cpg", "quorum", "votequorum"] as const;

/** A merge of three connections, and the events that it has passed on. */
function merging() {
  const connections = [new Arrivals(), new Arrivals(), new Arrivals()] as const;
  const inputs: MergeInput[] = connections.map((events, i) => ({ events, steps: STEPS[i]! }));
  const given: string[] = [];
  const done = (async () => {
    for await (const event of mergeInOrder(inputs)) given.push(textOf(event));
  })();
  const settled = async () => {
    await new Promise((resolve) => setImmediate(resolve));
    return given.splice(0);
  };
  return { connections, given, settled, done };
}

/** An event whose text is "ring.step" unless another is given. */
const event = (service: number, ring: number, step: number, text = `${ring}.${step}`): PositionedEvent => ({
  position: { ring, step },
  event: fakeEvent(NAMES[service]!, text),
});

interface RingHistory {
  /** The number of steps completed before the next change. */
  readonly taken: number;
  /** The service of each event that follows the change, if it completes. */
  readonly after: readonly number[];
}

interface WrittenEvent extends Position {
  readonly service: number;
}

/** The events that an engine writes for these rings, in order. The last change always completes. */
function eventsOfHistory(rings: readonly RingHistory[]): WrittenEvent[] {
  const written: WrittenEvent[] = [];
  for (const [index, { taken, after }] of rings.entries()) {
    const ring = 4 * (index + 1);
    const isLast = index === rings.length - 1;
    const steps = isLast ? SERVICE_OF_STEP.length : taken;
    for (let step = 0; step < steps; step++) written.push({ service: SERVICE_OF_STEP[step]!, ring, step });
    if (steps < SERVICE_OF_STEP.length) continue;
    for (const service of after) written.push({ service, ring, step: STEP.after });
  }
  return written;
}

/** Merges events that arrive one at a time from the services in `reads`, and then all that remain. */
async function mergeWithReads(
  written: readonly WrittenEvent[],
  reads: readonly number[],
): Promise<WrittenEvent[]> {
  const queues: PositionedEvent[][] = NAMES.map(() => []);
  // Each event has its index as its text, by which it is found again after the merge.
  for (const [index, { service, ring, step }] of written.entries())
    queues[service]!.push(event(service, ring, step, String(index)));
  const { connections, given, done } = merging();
  for (const service of reads) {
    const next = queues[service]!.shift();
    if (next !== undefined) connections[service]!.arrive(next);
    await Promise.resolve();
  }
  for (const [service, rest] of queues.entries()) connections[service]!.arrive(...rest);
  for (const connection of connections) connection.end();
  await done;
  return given.map((index) => written[Number(index)]!);
}

describe("the order of a membership change", () => {
  it("matches the engine's, whichever connection is read first", async () => {
    const { connections, settled } = merging();
    const [cpg, quorum, votes] = connections;
    votes.arrive(event(VOTEQUORUM, 4, STEP.voters), event(VOTEQUORUM, 4, STEP.votes));
    expect(await settled()).toEqual([]);
    quorum.arrive(event(QUORUM, 4, STEP.members));
    expect(await settled()).toEqual([]);
    cpg.arrive(event(CPG, 4, STEP.configuration), event(CPG, 4, STEP.after, "message"));
    expect(await settled()).toEqual(["4.1", "4.2", "4.3"]);
    quorum.arrive(event(QUORUM, 4, STEP.decision));
    expect(await settled()).toEqual(["4.4", "4.5", "message"]);
  });

  it("holds nothing back between changes", async () => {
    const { connections, settled } = merging();
    const [cpg, quorum, votes] = connections;
    cpg.arrive(event(CPG, 4, STEP.configuration));
    quorum.arrive(event(QUORUM, 4, STEP.members), event(QUORUM, 4, STEP.decision));
    votes.arrive(event(VOTEQUORUM, 4, STEP.voters), event(VOTEQUORUM, 4, STEP.votes));
    await settled();
    cpg.arrive(event(CPG, 4, STEP.after, "message"));
    expect(await settled()).toEqual(["message"]);
    votes.arrive(event(VOTEQUORUM, 4, STEP.after, "expected votes"));
    expect(await settled()).toEqual(["expected votes"]);
    quorum.arrive(event(QUORUM, 4, STEP.after, "quorum lost"));
    expect(await settled()).toEqual(["quorum lost"]);
  });

  it("delivers the old ring's messages first, and holds the new ring until all inputs reach it", async () => {
    const { connections, settled } = merging();
    const [cpg, quorum, votes] = connections;
    cpg.arrive(event(CPG, 4, STEP.configuration));
    quorum.arrive(
      event(QUORUM, 4, STEP.members),
      event(QUORUM, 4, STEP.decision),
      event(QUORUM, 8, STEP.members),
      event(QUORUM, 8, STEP.decision),
    );
    votes.arrive(
      event(VOTEQUORUM, 4, STEP.voters),
      event(VOTEQUORUM, 4, STEP.votes),
      event(VOTEQUORUM, 8, STEP.voters),
      event(VOTEQUORUM, 8, STEP.votes),
    );
    expect(await settled()).toEqual(["4.1", "4.2", "4.3", "4.4", "4.5"]);
    cpg.arrive(event(CPG, 4, STEP.after, "late"));
    expect(await settled()).toEqual(["late"]);
    cpg.arrive(event(CPG, 8, STEP.processes), event(CPG, 8, STEP.configuration));
    expect(await settled()).toEqual(["8.0", "8.1", "8.2", "8.3", "8.4", "8.5"]);
  });

  it("continues when a change is superseded by the next one", async () => {
    const { connections, settled } = merging();
    const [cpg, quorum, votes] = connections;
    cpg.arrive(event(CPG, 4, STEP.configuration), event(CPG, 8, STEP.configuration));
    quorum.arrive(
      event(QUORUM, 4, STEP.members),
      event(QUORUM, 8, STEP.members),
      event(QUORUM, 8, STEP.decision),
    );
    expect(await settled()).toEqual([]);
    votes.arrive(event(VOTEQUORUM, 8, STEP.voters), event(VOTEQUORUM, 8, STEP.votes));
    expect(await settled()).toEqual(["4.1", "4.2", "8.1", "8.2", "8.3", "8.4", "8.5"]);
  });

  it("holds for any history and any read interleaving", { tags: "slow" }, async () => {
    const anyService = fc.integer({ min: CPG, max: VOTEQUORUM });
    const anyRing = fc.record({
      taken: fc.integer({ min: 1, max: SERVICE_OF_STEP.length }),
      after: fc.array(anyService, { maxLength: 4 }),
    });
    const anyHistory = fc.array(anyRing, { minLength: 1, maxLength: 6 });
    const anyReads = fc.array(anyService, { maxLength: 80 });
    await fc.assert(
      fc.property(anyHistory, anyReads, async (rings, reads) => {
        const written = eventsOfHistory(rings);
        const merged = await mergeWithReads(written, reads);
        expect(merged).toHaveLength(written.length);
        const isPartOfChange = ({ step }: WrittenEvent) => step !== STEP.after;
        expect(merged.filter(isPartOfChange)).toEqual(written.filter(isPartOfChange));
        const mergedRings = merged.map(({ ring }) => ring);
        expect(mergedRings).toEqual([...mergedRings].sort((a, b) => a - b));
      }),
      { numRuns: 300 },
    );
  });
});

describe("a lost executive", () => {
  it("is reported once, and the reconnect once all connections are restored; then the order holds again", async () => {
    const { connections, settled } = merging();
    const [cpg, quorum, votes] = connections;
    cpg.arrive(event(CPG, 4, STEP.configuration));
    quorum.arrive(event(QUORUM, 4, STEP.members), event(QUORUM, 4, STEP.decision));
    votes.arrive(event(VOTEQUORUM, 4, STEP.voters), event(VOTEQUORUM, 4, STEP.votes));
    await settled();
    cpg.arrive(LOST);
    expect(await settled()).toEqual(["disconnected"]);
    quorum.arrive(LOST);
    votes.arrive(LOST);
    expect(await settled()).toEqual([]);
    votes.arrive(BACK, event(VOTEQUORUM, 12, STEP.voters), event(VOTEQUORUM, 12, STEP.votes));
    quorum.arrive(BACK, event(QUORUM, 12, STEP.members), event(QUORUM, 12, STEP.decision));
    expect(await settled()).toEqual([]);
    cpg.arrive(BACK);
    expect(await settled()).toEqual(["reconnected"]);
    cpg.arrive(event(CPG, 12, STEP.configuration));
    expect(await settled()).toEqual(["12.1", "12.2", "12.3", "12.4", "12.5"]);
  });

  it("does not hold back earlier events of the connections that have not noticed yet", async () => {
    const { connections, settled } = merging();
    const [cpg, quorum, votes] = connections;
    quorum.arrive(event(QUORUM, 4, STEP.members), event(QUORUM, 4, STEP.decision));
    votes.arrive(event(VOTEQUORUM, 4, STEP.voters), event(VOTEQUORUM, 4, STEP.votes));
    cpg.arrive(LOST);
    expect(await settled()).toEqual(["disconnected", "4.2", "4.3", "4.4", "4.5"]);
  });
});

describe("a connection that ends", () => {
  it("is no longer waited for", async () => {
    const { connections, settled, done } = merging();
    const [cpg, quorum, votes] = connections;
    quorum.arrive(event(QUORUM, 4, STEP.members), event(QUORUM, 4, STEP.decision));
    votes.arrive(event(VOTEQUORUM, 4, STEP.voters), event(VOTEQUORUM, 4, STEP.votes));
    expect(await settled()).toEqual([]);
    cpg.end();
    expect(await settled()).toEqual(["4.2", "4.3", "4.4", "4.5"]);
    quorum.end();
    votes.end();
    await done;
  });

  it("with an error ends the merge with that error", async () => {
    const failing: AsyncIterator<PositionedEvent> = { next: () => Promise.reject(new Error("broken")) };
    const merged = mergeInOrder([{ events: failing, steps: [STEP.members] }]);
    await expect(merged.next()).rejects.toThrow("broken");
  });

  it("with an error still yields the events that the others have received", async () => {
    const quorum = new Arrivals();
    const votes = new Arrivals();
    const failing: AsyncIterator<PositionedEvent> = { next: () => Promise.reject(new Error("broken")) };
    const merged = mergeInOrder([
      { events: failing, steps: [STEP.configuration] },
      { events: quorum, steps: STEPS[QUORUM]! },
      { events: votes, steps: STEPS[VOTEQUORUM]! },
    ]);
    quorum.arrive(event(QUORUM, 4, STEP.members), event(QUORUM, 4, STEP.decision));
    const given: string[] = [];
    const reading = (async () => {
      for await (const next of merged) given.push(textOf(next));
    })();
    await expect(reading).rejects.toThrow("broken");
    expect(given).toEqual(["4.2", "4.4"]);
  });
});
