import { orderDifference } from "@corosync/virtual-synchrony/internal";
import type { ClientRecord } from "./history.ts";
import { seenMessage } from "./history.ts";
import { brokenSynchrony } from "./synchrony.ts";

/**
 * Compares what the clients of a run saw.
 * @returns their disagreements, at most one for each pair of clients, and any faults in message content
 * @param synchronyWithC whether to require virtual synchrony of clients on C daemons too, rather than just the same
 *   order. C occasionally breaks it on its own (spec totem 19)
 */
export function disagreements(records: readonly ClientRecord[], synchronyWithC = true): string[] {
  const found = records.flatMap((record) => brokenContent(record, records));
  const onC = new Set(records.filter(({ kind }) => kind === "c").map(({ history }) => history.address));
  records.forEach((one, index) => {
    for (const other of records.slice(index + 1)) {
      const synchronous = synchronyWithC || (one.kind === "ts" && other.kind === "ts");
      const finding =
        orderDifference(messagesOf(one), messagesOf(other)) ??
        (synchronous ? brokenSynchrony(one, other, onC) : undefined);
      if (finding !== undefined) found.push(finding);
    }
  });
  return found;
}

/**
 * Checks that a client saw each sender's messages intact, without duplicates, and without gaps within a ring. Its own
 * messages may never have gaps. A C sender may leave gaps when a ring ends, because it sometimes frees messages before
 * all nodes have them (spec totem Q11).
 */
function brokenContent({ history }: ClientRecord, records: readonly ClientRecord[]): string[] {
  const found: string[] = [];
  const senders = new Map(records.map((record) => [record.history.address, record]));
  const last = new Map<string, number>();
  for (const { ring, events } of history.epochs) {
    const stayed = events === history.epochs.at(-1)!.events;
    const seenHere = new Set<string>();
    for (const line of events) {
      const message = seenMessage(line);
      if (message === undefined) continue;
      const { sender, counter, content } = message;
      const where = `${history.title} on ring ${ring}: message ${counter} of ${sender}`;
      const before = last.get(sender) ?? -1;
      const kept = stayed || senders.get(sender)?.kind !== "c";
      const gapless = sender === history.address || (seenHere.has(sender) && kept);
      if (gapless ? counter !== before + 1 : counter <= before) found.push(`${where} follows ${before}`);
      const expected = senders.get(sender)?.expectedContent(counter);
      // A client killed before it reported its join is unknown here, but it has sent nothing either.
      if (content !== expected) found.push(`${where} is "${content}" instead of "${expected}"`);
      last.set(sender, counter);
      seenHere.add(sender);
    }
  }
  return found.slice(0, 3);
}

function messagesOf({ history }: ClientRecord) {
  const lines = history.epochs.flatMap(({ events }) => events);
  return { member: history.title, events: lines.filter((line) => line.startsWith("message ")) };
}
