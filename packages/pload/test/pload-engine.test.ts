import { readFileSync } from "node:fs";
import { TestNode, TestRing } from "@corosync/engine/testing";
import { createPloadEngine } from "@corosync/pload";
import { startLoad } from "@corosync/pload/internal";
import { beforeEach, describe, expect, it } from "vitest";
import { startMessage } from "../src/pload-engine.ts";

const WORDS = "i_totally_understand_pload_will_crash_my_cluster_and_kill_corosync_on_exit";

/** A node whose ring takes ten messages for each token. */
class LoadedNode extends TestNode {
  ends = 0;
  override room = 10;
  override nowMs = 1000;
  readonly engine = this.start(createPloadEngine({ endHard: () => this.ends++ }));

  override token(): void {
    this.room = 10;
    this.nowMs += 100;
    super.token();
  }

  begin(count?: number, bytes?: number): Promise<void> {
    const set = async (key: string, type: "u32" | "str", value: string | number) => {
      if (type === "u32") this.map.setNumber(key, "u32", Number(value));
      else this.map.setString(key, String(value));
    };
    return startLoad({ set }, { ...(count && { count }), ...(bytes && { bytes }) });
  }
}

let ring: TestRing<LoadedNode>;
let one: LoadedNode;
let two: LoadedNode;
beforeEach(() => {
  ring = new TestRing();
  one = ring.add(new LoadedNode(1));
  two = ring.add(new LoadedNode(2));
  ring.form(1, 2);
});

interface Recorded {
  readonly hex: string;
  readonly expect: { readonly msg: string; readonly payload_len?: number };
}
const recorded = JSON.parse(readFileSync(new URL("vectors/pload.json", import.meta.url), "utf8")) as {
  readonly messages: readonly Recorded[];
};
/** Returns a recorded message without its group header. */
const message = (index: number) =>
  new Uint8Array(Buffer.from(recorded.messages[index]!.hex, "hex").subarray(5));

describe("the load test (spec services-cpg-sam 9)", () => {
  it("reads the start message of C, and sends messages of the length of C's", () => {
    expect(startMessage.decode(message(0))).toMatchObject({ id: 0x40000, count: 6, bytes: 300 });
    one.receive(2, 0, message(0));
    one.token();
    expect(one.sent.map(({ fn, bytes }) => [fn, bytes.length])).toEqual(new Array(6).fill([1, 300]));
    expect(message(1)).toHaveLength(recorded.messages[1]!.expect.payload_len!);
    // No uninitialized memory is sent.
    expect(one.sent.every(({ bytes }) => bytes.subarray(16).every((byte) => byte === 0))).toBe(true);
  });

  it("runs on all nodes until as many messages are delivered as were asked for", async () => {
    await one.begin(25, 2048);
    ring.settle();
    for (const { log } of [one, two]) {
      const report = log.filter((line) => line.startsWith("notice"));
      expect(report).toEqual([
        expect.stringMatching(
          /^notice {4}25 Writes 2048 bytes per write {3}0\.\d{3} seconds runtime, +\d+\.\d{3} TP\/S, +\d+\.\d{3} MB\/S\.$/,
        ),
      ]);
    }
    expect([one, two].map(({ log }) => log[0])).toEqual([
      "warning Starting pload!",
      "info Node 1 is starting a load test with 25 messages of 2048 bytes",
    ]);
  });

  it("stops only a node whose own map requests it", async () => {
    await two.begin(3);
    ring.settle();
    expect([one, two].map(({ ends }) => ends)).toEqual([0, 1]);
    expect(two.log.at(-1)).toBe("warning The load test is over, so the daemon is exiting");
  });

  it("starts only with the complete confirmation text", () => {
    const { map, log } = one;
    map.setNumber("pload.count", "u32", 5);
    map.setString("pload.start", "yes");
    map.delete("pload.start");
    ring.settle();
    expect(log).toEqual([]);
    map.setString("pload.start", WORDS);
    expect(log).toEqual(["warning Starting pload!"]);
  });

  it("does not begin again when the confirmation is deleted, or while a load runs", async () => {
    const { map, log } = one;
    await one.begin(500);
    one.token();
    map.setNumber("pload.count", "u32", 5);
    map.delete("pload.start");
    ring.settle();
    map.setNumber("pload.count", "u32", 7);
    ring.settle();
    expect(log.filter((line) => line.includes("Starting"))).toHaveLength(1);
    expect(log.at(-1)).toMatch(/^notice {3}500 Writes/);
    expect(one.ends).toBe(0);
  });

  it("runs a second time", async () => {
    await one.begin(4);
    ring.settle();
    await two.begin(6, 16);
    ring.settle();
    for (const { log } of [one, two])
      expect(log.filter((line) => line.startsWith("notice")).map((line) => line.slice(0, 20))).toEqual([
        "notice     4 Writes ",
        "notice     6 Writes ",
      ]);
  });

  it("sends once on each node, also when a second start comes while it runs", () => {
    const start = (count: number) => startMessage.encode({ id: 0, size: 24, count, bytes: 20 });
    for (const node of [one, two]) {
      node.receive(1, 0, start(3));
      node.receive(2, 0, start(5));
      node.token();
    }
    expect([one.sent.length, two.sent.length]).toEqual([3, 3]);
  });

  it("does not start a load of no messages", () => {
    one.receive(2, 0, startMessage.encode({ id: 0, size: 24, count: 0, bytes: 20 }));
    expect(one.log).toEqual([]);
  });

  it("limits the size to the ring's maximum", async () => {
    await one.begin(1, 2 * 1024 * 1024);
    ring.settle();
    expect(one.log).toContain(
      "warning Reducing the message size of the load test to the limit of 1048576 bytes",
    );
    expect(two.log.at(-1)).toMatch(/^notice {5}1 Writes 1048576 bytes/);
  });

  it("waits with its messages for the end of a synchronization", async () => {
    one.synchronizing = true;
    await one.begin(2);
    ring.settle();
    expect(one.log).toEqual(["warning Starting pload!"]);
    one.synchronizing = false;
    one.engine.synchronized!();
    ring.settle();
    expect(one.ends).toBe(1);
  });

  it("stops sending when it is unloaded", () => {
    one.receive(2, 0, startMessage.encode({ id: 0, size: 24, count: 9, bytes: 20 }));
    one.engine.stop!();
    one.token();
    expect(one.sent).toEqual([]);
  });

  it.each([
    ["is too short", new Uint8Array(23)],
    [
      "asks for more bytes than a message can have",
      startMessage.encode({ id: 0, size: 24, count: 1, bytes: 2 ** 32 - 1 }),
    ],
  ])("does not follow a start that %s", (_what, bytes) => {
    one.receive(2, 0, bytes);
    one.receive(2, 1, new Uint8Array(16));
    ring.settle();
    expect(one.log).toEqual([expect.stringMatching(/^warning Ignoring a message from node 2: pload start/)]);
  });
});
