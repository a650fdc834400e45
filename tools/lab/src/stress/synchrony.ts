import { type View, viewDifference } from "@corosync/virtual-synchrony/internal";
import type { ClientRecord } from "./history.ts";
import { type Epoch, seenMessage } from "./history.ts";

/**
 * Compares the views in which two clients passed through the same rings, allowing for the known defects of C.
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
    // C reports the changes of an aborted synchronization late, or never (spec services 11.1).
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
    const finding = viewDifference(
      viewOf(one, other, epoch, comparison),
      viewOf(other, one, otherEpoch, comparison),
    );
    if (finding !== null) return `between rings ${path.join(" ")}: ${finding}`;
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

/** One client's view of an epoch, for the comparison with another client's. */
function viewOf(
  { history, kind }: ClientRecord,
  other: ClientRecord,
  { ring, events: lines }: Epoch,
  { together, changes, departed, onC, hasEnded }: Comparison,
): View {
  const joiners = [history, other.history].filter((each) => ringOfJoin(each) === ring);
  const start = 1 + Math.max(-1, ...joiners.map(({ address }) => lines.findIndex(isJoinOf(address))));
  const events = lines.slice(start).filter((line) => changes || !isChange(line));
  const known = new Set(events);
  const senders = events.map(senderOf);
  const earlier = history.epochs.filter((epoch) => together.has(epoch.ring ?? ""));
  const heardEarlier = new Set(earlier.flatMap((epoch) => epoch.events.map(senderOf)));
  const knownNodes = nodesInGroup(history.epochs, ring);
  const lastOfDeparted = senders.findLastIndex((sender) => sender !== undefined && departed(sender));
  // The quirks of C describe these losses (spec totem 17).
  const mayLack = (line: string, index: number): boolean => {
    const sender = senderOf(line);
    if (sender === undefined || known.has(line)) return false;
    // A node that missed the start of a C node's message ignores it up to a packet that ends with a whole message.
    const wasHeard = heardEarlier.has(sender) || senders.slice(0, index).includes(sender);
    if (onC.has(sender) && !wasHeard) return true;
    // C drops messages from nodes that it does not know to have processes in the group.
    if (kind === "c" && !knownNodes.has(nodeOf(sender))) return true;
    // C frees messages that others still lack. Nobody can retransmit them if the sender is gone or is a C node too, and
    // no message of a departed node is delivered after such a gap.
    if (other.kind !== "c") return false;
    return departed(sender) ? index > lastOfDeparted : hasEnded && onC.has(sender);
  };
  return { member: history.title, events, mayLack };
}

function senderOf(line: string): string | undefined {
  return seenMessage(line)?.sender;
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
  const index = epochs.findIndex(({ events }) => events.some(isJoinOf(address)));
  return epochs[index]?.ring ?? epochs[index + 1]?.ring;
}

function isJoinOf(address: string): (line: string) => boolean {
  const joined = new RegExp(` joined.* ${address}:`);
  return (line) => joined.test(line);
}
