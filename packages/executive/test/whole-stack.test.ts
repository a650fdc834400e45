import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { CpgGroup, CpgMember } from "@corosync/cpg";
import { assert, describe, expect, it } from "vitest";
import { CpgCluster } from "./cpg-cluster.ts";

/** Message sizes from one byte up to three fragments. */
const SIZES = [1, 64, 1600, 8192, 70_000, 900_000, 2_500_000];
/** Each message begins with its sender and number as text. */
const LABEL_BYTES = 16;

function message(sender: string, number: number): Uint8Array {
  // Each sender cycles through all sizes from its own starting point.
  const sizeIndex = (number * 5 + sender.charCodeAt(0)) % SIZES.length;
  const size = SIZES[sizeIndex]!;
  const bytes = new Uint8Array(Math.max(size, LABEL_BYTES)).fill(number);
  bytes.set(Buffer.from(`${sender} ${number} `.padEnd(LABEL_BYTES)));
  return bytes;
}

interface RecordedMessage {
  readonly type: "message";
  readonly sender: string;
  readonly number: number;
  readonly digest: string;
}

type RecordedEvent =
  | RecordedMessage
  | {
      readonly type: "membership";
      readonly members: string[];
      readonly left: string[];
      readonly joined: string[];
    }
  | { readonly type: "configuration"; readonly nodeIds: readonly number[] };

function decodeMessage(data: Uint8Array): RecordedMessage {
  const label = Buffer.from(data.subarray(0, LABEL_BYTES)).toString();
  const [sender, number] = label.split(" ");
  assert(sender !== undefined);
  const digest = createHash("sha1").update(data).digest("hex");
  return { type: "message", sender, number: Number(number), digest };
}

const ringOf = (...nodeIds: number[]): RecordedEvent => ({ type: "configuration", nodeIds });
const processNames = (list: readonly CpgMember[]) => list.map(({ nodeId, pid }) => `${nodeId}:${pid}`).sort();
const isMessage = (event: RecordedEvent): event is RecordedMessage => event.type === "message";

/** Records a member's events. */
class Recorder {
  readonly events: RecordedEvent[] = [];
  readonly done: Promise<void>;

  constructor(
    readonly label: string,
    readonly group: CpgGroup,
  ) {
    this.done = this.#record();
    this.done.catch(() => undefined); // a test that expects the failure awaits it later
  }

  async #record(): Promise<void> {
    for await (const event of this.group) {
      if (event.type === "message") this.events.push(decodeMessage(event.data));
      else if (event.type === "configuration") this.events.push(ringOf(...event.members));
      else if (event.type === "membership") {
        this.events.push({
          type: "membership",
          members: processNames(event.members),
          left: processNames(event.left),
          joined: processNames(event.joined),
        });
      }
    }
  }

  /** The events recorded after the last occurrence of `start`. */
  after(start: RecordedEvent): RecordedEvent[] {
    const startIndex = this.events.findLastIndex((event) => isDeepStrictEqual(event, start));
    return this.events.slice(startIndex + 1);
  }

  /** The numbers of the messages received from a member, in order. */
  numbersFrom({ label }: Recorder): number[] {
    const messages = this.events.filter(isMessage);
    return messages.filter(({ sender }) => sender === label).map(({ number }) => number);
  }
}

describe("three executives with CPG", () => {
  it("show all members the same order through splits, merges and deaths", { tags: "slow" }, async () => {
    const cluster = await CpgCluster.running([1, 2, 3]);
    const options = { initialConfiguration: false, maxQueuedBytes: 100_000 };
    const join = async (label: string, nodeId: number) =>
      new Recorder(label, await cluster.join(nodeId, "orders", options));
    const a = await join("a", 1);
    const b = await join("b", 2);
    const c = await join("c", 3);
    const d = await join("d", 2);
    const members = [a, b, c, d];
    await cluster.turns(20);

    const sendAll = (from: number, to: number, senders = members) =>
      Promise.all(
        senders.map(async ({ label, group }) => {
          for (let n = from; n < to; n++) await group.multicast(message(label, n));
        }),
      );
    /** Waits until each of these members has the message with this number from each of them. */
    const allSee = (recorders: Recorder[], number: number) => {
      const hasAll = (receiver: Recorder) =>
        recorders.every((sender) => receiver.numbersFrom(sender).includes(number));
      return cluster.until(() => recorders.every(hasAll));
    };

    await cluster.during(sendAll(0, 8));
    await allSee(members, 7);
    const [joined] = d.events;
    assert(joined);
    for (const recorder of members) expect(recorder.after(joined)).toEqual(a.after(joined));

    // The ring splits in the midst of sending; both sides go on.
    const sending = sendAll(8, 18);
    await cluster.turns(3);
    cluster.bus.install([1, 2]);
    cluster.bus.install([3]);
    await cluster.during(sending);
    await allSee([a, b, d], 17);
    await allSee([c], 17);
    expect(b.after(joined)).toEqual(a.after(joined));
    expect(d.after(joined)).toEqual(a.after(joined));
    const whileAlone = c.after(ringOf(3)).filter(isMessage);
    expect(whileAlone.filter(({ sender }) => sender !== c.label)).toEqual([]);

    cluster.bus.install([1, 2, 3]);
    await cluster.during(sendAll(18, 22));
    await allSee(members, 21);
    const merged = ringOf(1, 2, 3);
    for (const recorder of members) expect(recorder.after(merged)).toEqual(a.after(merged));

    // A process disconnects without leaving, and then a whole node dies.
    await cluster.during(d.group.close());
    await cluster.during(d.done);
    await cluster.until(() => {
      const last = a.events.at(-1);
      return last?.type === "membership" && last.left.includes(`2:${d.group.pid}`);
    });
    cluster.kill(3);
    cluster.bus.install([1, 2]);
    await expect(c.done).rejects.toThrow("CS_ERR_LIBRARY");
    await cluster.during(sendAll(22, 25, [a, b]));
    await allSee([a, b], 24);
    expect(b.after(joined)).toEqual(a.after(joined));
    expect(a.events).toContainEqual({
      type: "membership",
      members: [`1:${a.group.pid}`, `2:${b.group.pid}`],
      left: [`3:${c.group.pid}`],
      joined: [],
    });
    // Each member received each of its own messages exactly once.
    const allNumbers = Array.from({ length: 25 }, (_, n) => n);
    for (const recorder of [a, b]) expect(recorder.numbersFrom(recorder)).toEqual(allNumbers);
    expect(a.group.malformedEvents).toBe(0);

    await cluster.during(b.group.leave());
    await cluster.during(b.done);
    expect(b.events.at(-1)).toEqual({
      type: "membership",
      members: [`1:${a.group.pid}`],
      left: [`2:${b.group.pid}`],
      joined: [],
    });
    await expect(b.group.multicast(new Uint8Array(1))).rejects.toThrow("CS_ERR_NOT_EXIST");
    const executives = [...cluster.executives.values()];
    const closing = executives.map((executive) => cluster.during(executive.close()));
    await Promise.all(closing);
  });
});
