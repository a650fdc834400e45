import type { ClientRecord } from "./history.ts";
import { type Epoch, seenMessage } from "./history.ts";

/**
 * Virtual synchrony: clients that pass through the same rings must see the same events in between.
 * @param onC addresses of clients on C nodes
 * @returns the first difference of two clients, or undefined
 */
export function brokenSynchrony(
  one: ClientRecord,
  other: ClientRecord,
  onC: ReadonlySet<string>,
): string | undefined {
  for (const [index, epoch] of one.history.epochs.entries()) {
    const next = one.history.epochs[index + 1];
    const otherIndex = other.history.epochs.findIndex(({ ring }) => ring === epoch.ring);
    const otherEpoch = other.history.epochs[otherIndex];
    const otherNext = other.history.epochs[otherIndex + 1];
    if (epoch.ring === undefined || otherEpoch === undefined || next?.ring !== otherNext?.ring) continue;
    // A client that was killed may have missed the last events.
    if (next === undefined && !(one.survived && other.survived)) continue;
    const path = ringsBetween(one, epoch, next);
    if (path.join() !== ringsBetween(other, otherEpoch, otherNext).join()) continue;
    // C reports the changes of an aborted synchronization late, or never (docs/administrators/compatibility.md).
    const changes = [one, other].every(
      (each) => each.kind === "ts" || !abortedSynchronization(each, path.at(-1)!),
    );
    const comparison = {
      together: ringsTogether(one, other, epoch.ring),
      changes,
      departed: departedSenders(epoch, next, otherEpoch, otherNext),
      onC,
      hasEnded: next !== undefined,
    };
    const finding = differentEvents(
      new SharedEvents(one, other, epoch, comparison),
      new SharedEvents(other, one, otherEpoch, comparison),
    );
    if (finding !== undefined) return `between rings ${path.join(" ")}: ${finding}`;
  }
  return undefined;
}

/** Whether a daemon has formed a ring, up to this one, that was not reported to its client. */
function abortedSynchronization({ history, rings }: ClientRecord, last: string): boolean {
  const reported = new Set(history.epochs.map(({ ring }) => ring));
  const first = rings.indexOf(history.epochs[1]?.ring ?? "");
  return rings
    .slice(0, rings.lastIndexOf(last) + 1)
    .some((ring, index) => index > first && !reported.has(ring));
}

/** The daemon's rings from one epoch to the next, including those that were not reported to the client. */
function ringsBetween({ rings }: ClientRecord, from: Epoch, to: Epoch | undefined): string[] {
  const end = to === undefined ? rings.length : rings.lastIndexOf(to.ring ?? "") + 1;
  return rings.slice(rings.lastIndexOf(from.ring ?? ""), end);
}

/** The unbroken run of rings that both daemons shared just before `ring`. */
function ringsTogether(one: ClientRecord, other: ClientRecord, ring: string): Set<string> {
  const together = new Set<string>();
  let i = one.rings.lastIndexOf(ring) - 1;
  let j = other.rings.lastIndexOf(ring) - 1;
  for (; i >= 0 && one.rings[i] === other.rings[j]; i--, j--) together.add(one.rings[i]!);
  return together;
}

/**
 * Returns a predicate for the senders that did not continue into the next ring: those whose node is not in it, and
 * those reported as lost with their node, which may have returned since.
 */
function departedSenders(
  epoch: Epoch,
  next: Epoch | undefined,
  otherEpoch: Epoch,
  otherNext: Epoch | undefined,
): (sender: string) => boolean {
  if (next === undefined || otherNext === undefined) return () => false;
  const reported = [epoch, next, otherEpoch, otherNext].flatMap(({ events }) => events.filter(isChange));
  const lost = new Set(
    reported
      .flatMap((line) => [...(/ left(.*) joined/.exec(line)?.[1] ?? "").matchAll(/(\d+:\d+):3\b/g)])
      .map((m) => m[1]!),
  );
  return (sender) => lost.has(sender) || !next.nodes.includes(nodeOf(sender));
}

interface Comparison {
  /** Rings that both daemons have been in just before. */
  readonly together: ReadonlySet<string>;
  /** Whether a sender did not continue into the next ring. */
  readonly departed: (sender: string) => boolean;
  /** Senders on C nodes. */
  readonly onC: ReadonlySet<string>;
  /** Whether another ring has followed. */
  readonly hasEnded: boolean;
  /** Whether changes of the group must be the same too. */
  readonly changes: boolean;
}

/** One client's events in an epoch, from the point at which the other client is in the group too. */
class SharedEvents {
  readonly title: string;
  readonly lines: readonly string[];
  readonly #known: ReadonlySet<string>;
  readonly #isC: boolean;
  readonly #departed: (sender: string) => boolean;
  readonly #onC: ReadonlySet<string>;
  readonly #hasEnded: boolean;
  /** Whether this client lost a message of a departed node. All later ones of departed nodes are then lost too. */
  #afterLoss = false;
  /** Nodes that the client's daemon knows to have processes in the group; C drops what others send. */
  readonly #knownNodes: ReadonlySet<string>;
  /** Senders that the client has heard since the two daemons came together. */
  readonly #heard = new Set<string>();

  constructor(
    { history, kind }: ClientRecord,
    other: ClientRecord,
    { ring, events }: Epoch,
    { together, changes, departed, onC, hasEnded }: Comparison,
  ) {
    this.title = history.title;
    const late = [history, other.history].filter((each) => ringOfJoin(each) === ring);
    const joins = late.map(({ address }) => joinOf(address, events));
    const shared = events.slice(Math.max(-1, ...joins) + 1);
    this.lines = changes ? shared : shared.filter((line) => seenMessage(line) !== undefined);
    this.#known = new Set(this.lines);
    this.#isC = kind === "c";
    this.#departed = departed;
    this.#onC = onC;
    this.#hasEnded = hasEnded;
    this.#knownNodes = nodesInGroup(history.epochs, ring);
    for (const epoch of history.epochs) {
      if (together.has(epoch.ring ?? "")) for (const line of epoch.events) this.hear(line);
    }
  }

  hear(line: string): void {
    const sender = seenMessage(line)?.sender;
    if (sender !== undefined) this.#heard.add(sender);
  }

  /**
   * Whether the other client may have missed a message legitimately. First, a node that misses the start of a C node's
   * fragmented message ignores the sender up to the next packet that ends with a whole message. Second, C counts a
   * duplicated token twice and frees messages that others still lack; if the sender is gone, or is a C node too, nobody
   * can retransmit them (docs/administrators/compatibility.md). Such a loss is recorded for the other's `mayHave`.
   */
  excuseMissAt(line: string | undefined, other: SharedEvents): boolean {
    if (line === undefined || other.#known.has(line)) return false;
    const sender = seenMessage(line)?.sender;
    if (sender === undefined) return false;
    if (this.#onC.has(sender) && !other.#heard.has(sender)) return true;
    if (other.#isC && !other.#knownNodes.has(nodeOf(sender))) return true;
    if (!this.#isC) return false;
    if (!this.#departed(sender)) return this.#hasEnded && this.#onC.has(sender);
    other.#afterLoss = true;
    return true;
  }

  /** Whether this client may deliver a message. After a loss, it may deliver none from a departed sender. */
  mayHave(line: string | undefined): boolean {
    const sender = seenMessage(line ?? "")?.sender;
    return !this.#afterLoss || sender === undefined || !this.#departed(sender);
  }
}

/** Nodes of all members that the group has had during an epoch. */
function nodesInGroup(epochs: readonly Epoch[], ring: string | undefined): Set<string> {
  const index = epochs.findIndex((epoch) => epoch.ring === ring);
  const before = epochs.slice(0, index).flatMap(({ events }) => events);
  const changes = [before.findLast(isChange), ...epochs[index]!.events.filter(isChange)];
  const members = changes.flatMap((line) =>
    /^confchg members(.*) left/
      .exec(line ?? "")?.[1]
      ?.trim()
      .split(" "),
  );
  return new Set(members.map((member) => nodeOf(member ?? "")));
}

function isChange(line: string): boolean {
  return line.startsWith("confchg ");
}

function nodeOf(address: string): string {
  return address.split(":")[0]!;
}

/** The ring in which a client joined. It may be reported before or after the join; C reports earlier rings too. */
function ringOfJoin({ address, epochs }: ClientRecord["history"]): string | undefined {
  const index = epochs.findIndex(({ events }) => joinOf(address, events) !== -1);
  return epochs[index]?.ring ?? epochs[index + 1]?.ring;
}

function joinOf(address: string, events: readonly string[]): number {
  const joined = new RegExp(` joined.* ${address}:`);
  return events.findIndex((line) => joined.test(line));
}

function differentEvents(left: SharedEvents, right: SharedEvents): string | undefined {
  let [i, j] = [0, 0];
  while (i < left.lines.length || j < right.lines.length) {
    const [ofLeft, ofRight] = [left.lines[i], right.lines[j]];
    const same = ofLeft === ofRight && left.mayHave(ofLeft) && right.mayHave(ofRight);
    const takeLeft = same || (ofLeft !== ofRight && left.excuseMissAt(ofLeft, right));
    const takeRight = same || (ofLeft !== ofRight && right.excuseMissAt(ofRight, left));
    if (!takeLeft && !takeRight) return `${excerpt(left, i)}${excerpt(right, j)}`;
    if (takeLeft) left.hear(left.lines[i++]!);
    if (takeRight) right.hear(right.lines[j++]!);
  }
  return undefined;
}

function excerpt({ title, lines }: SharedEvents, index: number): string {
  const around = lines.slice(Math.max(0, index - 2), index + 3).join("\n    ");
  return `\n  ${title}, from event ${index} of ${lines.length}:\n    ${around}`;
}
