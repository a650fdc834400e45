import { describe, expect, it } from "vitest";
import { type DaemonKind, type StressClient, startStress } from "../src/index.ts";
import { expectSameLines } from "./delivery-check.ts";
import { mixTitle, withCluster } from "./interop-cluster.ts";

const LIMIT_MS = 180_000;
const FOUR: readonly DaemonKind[] = ["ts", "c", "ts", "c"];
/** The timeout is long enough that a daemon delayed for a second or two stays in its half's ring. */
const LONG_TOKEN_TIMEOUT = { tokenTimeoutMs: 3000 };
const SIDES = [
  [1, 2],
  [3, 4],
] as const;
/** The number of messages that a sender has in flight. */
const BATCH = 25;
const SIZES = { minLengthBytes: 4, maxLengthBytes: 2000 };
/** The minimum number of messages from each sender before the partition, during it, and after the merge. */
const ENOUGH = 1000;

/** Sends one batch after another until it is stopped. */
class SteadySender {
  sent = 0;
  readonly #client: StressClient;
  #stopping = false;
  readonly #done: Promise<void>;

  constructor(client: StressClient) {
    this.#client = client;
    this.#done = this.#run();
    this.#done.catch(() => undefined); // reported by `stop`
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#done;
  }

  async #run(): Promise<void> {
    const { process, nodeId, pid } = this.#client;
    while (!this.#stopping) {
      const from = process.log.lines.length;
      this.#client.send(BATCH);
      const last = this.sent + BATCH - 1;
      await process.waitForLog(new RegExp(`^message ${nodeId} ${pid} ${last} `), { from });
      this.sent += BATCH;
    }
  }
}

/** The messages that a member saw before the partition, during it, and after the merge. */
interface Segments {
  readonly before: readonly string[];
  readonly during: readonly string[];
  readonly after: readonly string[];
}

/** Cuts the log at the one change that says NODEDOWN and the one that says NODEUP. */
function segments({ events, process }: StressClient): Segments {
  const changes = (reason: number) =>
    events.flatMap((line, i) => (new RegExp(`^confchg .*:${reason}( |$)`).test(line) ? [i] : []));
  const [down, up] = [changes(3), changes(4)];
  expect([down.length, up.length], `partitions and merges at ${process.title}`).toEqual([1, 1]);
  const messages = (from: number, to?: number) =>
    events.slice(from, to).filter((line) => line.startsWith("message "));
  return { before: messages(0, down[0]), during: messages(down[0]!, up[0]), after: messages(up[0]!) };
}

const senderOf = (line: string) => Number(line.split(" ")[1]);
const counterOf = (line: string) => Number(line.split(" ")[3]);
const common = (lines: readonly string[], others: ReadonlySet<string>) =>
  lines.filter((line) => others.has(line));

/** Nodes that stay together see the same events, in the same positions. */
function expectSameTogether(clients: readonly StressClient[]): void {
  const lastJoin = ` joined ${clients.at(-1)!.address}:1`;
  for (const side of SIDES) {
    const together = clients.filter(({ nodeId }) => (side as readonly number[]).includes(nodeId));
    expectSameLines(together, ({ events }) =>
      events.slice(events.findIndex((line) => line.endsWith(lastJoin))),
    );
  }
}

/**
 * Checks that each client gets its own messages without gaps, and none that the other side sent during the partition.
 */
function expectIsolation(clients: readonly StressClient[], seen: ReadonlyMap<StressClient, Segments>): void {
  for (const one of clients) {
    const { before, during, after } = seen.get(one)!;
    const own = SIDES.find((side) => (side as readonly number[]).includes(one.nodeId))!;
    expect([...new Set(during.map(senderOf))].sort(), `senders in the half of ${one.process.title}`).toEqual(
      own,
    );
    const mine = [...before, ...during, ...after].filter((line) => senderOf(line) === one.nodeId);
    expect(mine.map(counterOf), `own messages of ${one.process.title}`).toEqual(mine.map((_, i) => i));
  }
  const [a, , c] = clients as [StressClient, StressClient, StressClient];
  for (const [here, there] of [
    [a, c],
    [c, a],
  ] as const) {
    const [ours, theirs] = [seen.get(here)!, seen.get(there)!];
    const everything = new Set([...ours.before, ...ours.during, ...ours.after]);
    expect(common(theirs.during, everything), "messages of the other half").toEqual([]);
    // A side may lack some of the last messages before the partition, but only from the other side.
    const lacking = theirs.before.filter((line) => !everything.has(line));
    const side = SIDES.find((ids) => (ids as readonly number[]).includes(there.nodeId))!;
    for (const line of lacking) expect(side).toContain(senderOf(line));
  }
  const [first, second] = [seen.get(a)!.before, seen.get(c)!.before];
  expect(common(second, new Set(first))).toEqual(common(first, new Set(second)));
}

/**
 * The messages that a member saw after the merge, except those that only its half can have. If a C node began a message in the
 * half's ring and ended in the new one, the other half ignores its sender up to the first packet that ends with a whole
 * message (spec totem 14.5). That affects one batch at most, and nothing later.
 */
function sharedAfterMerge(ours: Segments, theirs: Segments, half: readonly number[]): string[] {
  const known = new Set(theirs.after);
  const heard = new Set<number>();
  const ignored: string[] = [];
  const shared = ours.after.filter((line) => {
    const sender = senderOf(line);
    if (known.has(line)) heard.add(sender);
    else if (half.includes(sender) && FOUR[sender - 1] === "c" && !heard.has(sender)) {
      ignored.push(line);
      return false;
    }
    return true;
  });
  for (const id of half)
    expect(ignored.filter((line) => senderOf(line) === id).length).toBeLessThanOrEqual(BATCH);
  return shared;
}

describe(mixTitle(FOUR), () => {
  it("survives a partition and merge while all send numbered messages (8.4)", { timeout: LIMIT_MS }, () =>
    withCluster(FOUR, LONG_TOKEN_TIMEOUT, async (cluster) => {
      await cluster.startAll();
      const clients: StressClient[] = [];
      for (const number of cluster.numbers) {
        const options = { group: "g", seed: number, ...SIZES };
        clients.push(await startStress(cluster.lab.host(number), cluster.clientKind(number), options));
      }
      await Promise.all(clients.map((one) => one.waitForGroup(clients)));
      const senders = clients.map((client) => new SteadySender(client));
      const delivered = (more: number) =>
        Promise.all(clients.map((one) => one.waitForDelivered(one.messages.length + more)));

      await delivered(ENOUGH);
      await cluster.lab.cut([...SIDES[0]], [...SIDES[1]]);
      await Promise.all(SIDES.map((side) => cluster.waitForRing(side)));
      const half = (one: StressClient) => clients.filter(({ nodeId }) => nodeId <= 2 === one.nodeId <= 2);
      await Promise.all(clients.map((one) => one.waitForGroup(half(one))));
      await delivered(ENOUGH);
      await cluster.lab.heal();
      await cluster.waitForRing(cluster.numbers);
      await Promise.all(clients.map((one) => one.waitForGroup(clients)));
      await delivered(ENOUGH);
      await Promise.all(senders.map((sender) => sender.stop()));
      // Each sender has its own last message back. Wait until all the others have it too.
      for (const [i, { sent }] of senders.entries()) {
        const { nodeId, pid } = clients[i]!;
        const last = new RegExp(`^message ${nodeId} ${pid} ${sent - 1} `);
        await Promise.all(clients.map((one) => one.process.waitForLog(last)));
      }

      const seen = new Map(clients.map((one) => [one, segments(one)]));
      expectSameTogether(clients);
      expectIsolation(clients, seen);
      // From the merge on all see the same again.
      const [a, c] = [clients[0]!, clients[2]!];
      const shared = new Map([
        [a, sharedAfterMerge(seen.get(a)!, seen.get(c)!, SIDES[0])],
        [c, sharedAfterMerge(seen.get(c)!, seen.get(a)!, SIDES[1])],
      ]);
      expectSameLines([a, c], (one) => shared.get(one)!);
      for (const { before, during, after } of seen.values())
        for (const part of [before, during, after]) expect(part.length).toBeGreaterThan(ENOUGH / 2);
    }),
  );
});
