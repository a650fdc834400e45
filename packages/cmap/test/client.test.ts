import { CmapClient } from "@corosync/cmap";
import { type CmapTracking, type CmapType, protocol, StatisticsMap } from "@corosync/cmap/internal";
import { TestConnector } from "@corosync/engine/testing";
import { bigValue, numberValue, stringValue } from "@corosync/icmap/internal";
import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { CmapNode } from "./cmap-node.ts";

function client(statistics = new StatisticsMap(), handled?: (requestId: number | null) => void) {
  const node = new CmapNode({ statistics });
  const connector = new TestConnector(node.engine, handled);
  return { node, connector, cmap: new CmapClient(connector), stats: new CmapClient(connector, "stats") };
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

const code = (name: string) => expect.objectContaining({ code: name });

it.each(["keys", "entries"] as const)("%s ends at an abort although the daemon hangs", async (method) => {
  const { connector, cmap } = client();
  for (let i = 0; i < 100; i++) await cmap.set(`many.${i}`, "u8", i);
  const abort = new AbortController();
  const listing = cmap[method]("many.", { signal: abort.signal });
  await listing.next();
  vi.spyOn(await connector.shared(), "request").mockImplementation(() => {
    abort.abort(new Error("too slow"));
    return new Promise(() => undefined);
  });
  await expect(all<unknown>(listing)).rejects.toThrow("too slow");
});

describe("values through the client", () => {
  const samples: readonly (readonly [CmapType, number | bigint | string | Uint8Array])[] = [
    ["i8", -128],
    ["u8", 255],
    ["i16", -32768],
    ["u16", 65535],
    ["i32", -(2 ** 31)],
    ["u32", 2 ** 32 - 1],
    ["i64", -(2n ** 63n)],
    ["u64", 2n ** 64n - 1n],
    ["flt", 1.5],
    ["dbl", Math.PI],
    ["str", "Grüße"],
    ["str", ""],
    ["bin", Uint8Array.of(0, 255, 0)],
    ["bin", new Uint8Array(0)],
    ["bin", new Uint8Array(16_384).fill(7)],
  ];

  it.each(samples)("of type %s round-trip: %s", async (type, value) => {
    const { cmap } = client();
    await cmap.set("a.b", type, value as never);
    expect(await cmap.get("a.b")).toMatchObject({ type, value });
  });

  it.each([
    { length: 215, requests: 1 },
    { length: 216, requests: 2 },
    { length: 16_383, requests: 2 },
    { length: 16_384, requests: 4 },
  ])("that are strings of $length bytes are read with $requests requests", async ({ length, requests }) => {
    const handled = vi.fn();
    const { cmap } = client(undefined, handled);
    await cmap.set("a.b", "str", "x".repeat(length));
    handled.mockClear();
    expect((await cmap.get("a.b")).value).toBe("x".repeat(length));
    expect(handled).toHaveBeenCalledTimes(requests);
  });

  it.each([
    ["u8", 256],
    ["u8", 1.5],
    ["i8", -129],
    ["u32", -1],
    ["u64", -1n],
    ["u64", 2n ** 64n],
    ["i64", 2 ** 60],
    ["flt", 1e39],
    ["u16", "7"],
    ["bin", 7],
  ] as const)("that do not fit %s are rejected before they are sent: %s", async (type, value) => {
    const { cmap, node } = client();
    await expect(cmap.set("a.b", type, value as never)).rejects.toThrow(RangeError);
    expect(node.map.has("a.b")).toBe(false);
  });

  it("may change their length and type between two requests", async () => {
    const { cmap } = client();
    const lengths = fc.array(fc.integer({ min: 0, max: 1000 }), { maxLength: 5 });
    await fc.assert(
      fc.property(lengths, async (list) => {
        for (const length of list) {
          await cmap.set("a.b", "str", "x".repeat(length));
          expect((await cmap.get("a.b")).bytes).toHaveLength(length + 1);
        }
      }),
    );
  });

  it("that are not valid UTF-8 keep their bytes", async () => {
    const { cmap, node } = client();
    node.map.set("a.b", stringValue(Uint8Array.of(0xff, 0xfe)));
    expect(await cmap.get("a.b")).toEqual({
      type: "str",
      value: "\ufffd\ufffd",
      bytes: Uint8Array.of(0xff, 0xfe, 0),
    });
  });
});

describe("errors through the client", () => {
  it.each([
    ["a\ud83d", "has a lone surrogate at index 1"],
    ["a\0", "CS_ERR_INVALID_PARAM. A str value must not contain a NUL."],
  ])("refuse the text %j, which the map would change", async (text, message) => {
    await expect(client().cmap.set("a.b", "str", text)).rejects.toThrow(message);
  });

  it("have Corosync's names", async () => {
    const { cmap, node } = client();
    await expect(cmap.get("no.such")).rejects.toEqual(code("CS_ERR_NOT_EXIST"));
    expect(await cmap.find("no.such")).toBeUndefined();
    await expect(cmap.delete("no.such")).rejects.toThrow("cmap delete: CS_ERR_NOT_EXIST");
    await expect(cmap.set("nodelist.x", "u8", 1)).rejects.toEqual(code("CS_ERR_ACCESS"));
    await expect(cmap.find("k".repeat(256))).rejects.toEqual(code("CS_ERR_NAME_TOO_LONG"));
    await expect(cmap.set("Schlüssel", "u8", 1)).rejects.toEqual(code("CS_ERR_NAME_TOO_LONG"));
    await expect(cmap.set("\u0161.b", "u8", 1)).rejects.toEqual(code("CS_ERR_NAME_TOO_LONG"));
    await expect(cmap.get("a\0b")).rejects.toEqual(code("CS_ERR_INVALID_PARAM"));
    await expect(cmap.set("a.b", "bin", new Uint8Array(16_385))).rejects.toEqual(
      code("CS_ERR_INVALID_PARAM"),
    );
    expect([...node.map.keys("a")]).toEqual([]);
  });

  it("come from the signal when it aborts", async () => {
    const { cmap } = client();
    const signal = AbortSignal.abort(new Error("enough"));
    await expect(cmap.get("a.b", signal)).rejects.toThrow("enough");
    await expect(cmap.track("a.b", { signal })).rejects.toThrow();
  });
});

describe("counting through the client", () => {
  it("loses no concurrent change, and wraps", async () => {
    const { cmap } = client();
    await cmap.set("a.b", "u8", 250);
    await Promise.all(Array.from({ length: 10 }, () => cmap.increment("a.b")));
    expect(await cmap.get("a.b")).toMatchObject({ value: 4 });
    await cmap.decrement("a.b");
    await cmap.adjust("a.b", -4);
    expect(await cmap.get("a.b")).toMatchObject({ value: 255 });
    await cmap.set("a.b", "str", "x");
    await expect(cmap.increment("a.b")).rejects.toEqual(code("CS_ERR_INVALID_PARAM"));
  });
});

describe("listing through the client", () => {
  it("yields any number of keys and values in order, and releases its iterator", {
    tags: "slow",
  }, async () => {
    const { cmap, node } = client();
    for (let i = 0; i < 1000; i++) node.map.setNumber(`k.${i}`, "u32", i);
    node.map.setString("z.z", "end");
    const keys = await all(cmap.keys("k."));
    expect(keys.map(({ key }) => key)).toEqual([...node.map.keys("k.")]);
    expect(keys[0]).toEqual({ key: "k.0", type: "u32", length: 4 });
    const entries = await all(cmap.entries());
    expect(entries).toHaveLength(1001);
    expect(entries.at(-1)).toEqual(["z.z", expect.objectContaining({ value: "end" })]);
    expect(await all(cmap.keys("none"))).toEqual([]);
    for (let i = 0; i < 1100; i++) for await (const _ of cmap.keys()) break;
    expect(await all(cmap.keys("z."))).toHaveLength(1);
  });

  it("skips a key that is deleted before its value is read", async () => {
    let names = 0;
    const { cmap, node } = client(undefined, (id) => {
      if (id === protocol.REQUEST_ID.iterNext && ++names === 2) node.map.delete("k.b");
    });
    for (const name of ["a", "b", "c"]) node.map.setString(`k.${name}`, name);
    expect((await all(cmap.entries("k."))).map(([key]) => key)).toEqual(["k.a", "k.c"]);
    expect(names).toBeGreaterThan(2);
  });
});

describe("tracking through the client", () => {
  async function take(tracking: CmapTracking, count: number): Promise<unknown[]> {
    const seen: unknown[] = [];
    for await (const event of tracking) {
      seen.push(
        "key" in event ? [event.type, event.key, event.value?.value, event.previous?.value] : event.type,
      );
      if (seen.length === count) break;
    }
    return seen;
  }

  it("yields what is added, modified and deleted", async () => {
    const { cmap, node } = client();
    const tracking = await cmap.track("k.", { prefix: true });
    node.map.setNumber("k.a", "u8", 1);
    node.map.setNumber("k.a", "u8", 2);
    node.map.setNumber("other", "u8", 2);
    node.map.delete("k.a");
    expect(await take(tracking, 3)).toEqual([
      ["add", "k.a", 1, undefined],
      ["modify", "k.a", 2, 1],
      ["delete", "k.a", undefined, 2],
    ]);
    await tracking.close();
    expect(await tracking.closed).toBeNull();
  });

  it("of several keys, and of some events only", async () => {
    const { cmap, node } = client();
    const tracking = await cmap.track(["k.a", "k.b"], { events: ["modify"] });
    for (const value of [1, 2]) for (const key of ["k.a", "k.b", "k.c"]) node.map.setNumber(key, "u8", value);
    expect(await take(tracking, 2)).toEqual([
      ["modify", "k.a", 2, 1],
      ["modify", "k.b", 2, 1],
    ]);
  });

  it("of too many keys is refused with the limit", { tags: "slow" }, async () => {
    const names = Array.from({ length: 16_385 }, (_, i) => `k.${i}`);
    await expect(client().cmap.track(names)).rejects.toThrow(
      "CS_ERR_NO_RESOURCES. The call tracks 16385 keys, but the limit is 16384.",
    );
  });

  it("of every key, and of ten thousand", { tags: "slow" }, async () => {
    const { cmap, node } = client();
    const names = Array.from({ length: 10_000 }, (_, i) => `k.${i}`);
    const some = await cmap.track(names);
    const every = await cmap.track("", { prefix: true, events: ["add"] });
    for (const name of names) node.map.setNumber(name, "u8", 1);
    expect((await take(some, 10_000)).length).toBe(10_000);
    expect((await take(every, 10_000)).at(-1)).toEqual(["add", "k.9999", 1, undefined]);
  });

  it("resumes after a reconnect, and reports it", async () => {
    const { cmap, node, connector } = client();
    const tracking = await cmap.track("k.", { prefix: true });
    node.map.setNumber("k.a", "u8", 1);
    expect(await take(tracking, 1)).toEqual([["add", "k.a", 1, undefined]]);
    await connector.break();
    expect(await take(tracking, 2)).toEqual(["disconnected", "reconnected"]);
    node.map.setNumber("k.a", "u8", 2);
    expect(await take(tracking, 1)).toEqual([["modify", "k.a", 2, 1]]);
  });
});

describe("the map of statistics through the client", () => {
  it("is read on a connection of its own, also after a reconnect", async () => {
    const statistics = new StatisticsMap();
    statistics.add("stats.srp.x", { type: "u64", read: () => bigValue("u64", 7n) });
    statistics.add("stats.srp.name", { type: "str", read: () => stringValue("n") });
    const { cmap, stats, connector } = client(statistics);
    expect((await all(stats.keys())).map(({ key, length }) => [key, length])).toEqual([
      ["stats.srp.name", 0],
      ["stats.srp.x", 8],
    ]);
    expect(await stats.get("stats.srp.x")).toMatchObject({ value: 7n });
    expect(await cmap.find("stats.srp.x")).toBeUndefined();
    await expect(stats.set("stats.srp.x", "u64", 0)).rejects.toEqual(code("CS_ERR_ACCESS"));
    await connector.break();
    expect(await stats.get("stats.srp.name")).toMatchObject({ value: "n" });
  });

  it("is tracked, where the map supports it", async () => {
    const statistics = new StatisticsMap();
    const { stats } = client(statistics);
    await expect(stats.track("stats.", { prefix: true, events: ["modify"] })).rejects.toEqual(
      code("CS_ERR_NOT_SUPPORTED"),
    );
    const tracking = await stats.track("stats.", { prefix: true });
    statistics.add("stats.srp.x", { type: "u8", read: () => numberValue("u8", 3) });
    for await (const event of tracking) {
      expect(event).toMatchObject({ type: "add", key: "stats.srp.x", value: { value: 3 } });
      break;
    }
  });
});
