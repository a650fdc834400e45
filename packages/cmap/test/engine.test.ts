import { readFileSync } from "node:fs";
import { protocol, StatisticsMap } from "@corosync/cmap/internal";
import { encodeRequest, requestHeader } from "@corosync/engine";
import { bigValue, numberValue, stringValue } from "@corosync/icmap/internal";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CmapNode, type CmapTestClient } from "./cmap-node.ts";

const OK = 1;
const INVALID_PARAM = 7;
const BAD_HANDLE = 9;
const BUSY = 10;
const ACCESS = 11;
const NOT_EXIST = 12;
const NAME_TOO_LONG = 13;
const NO_RESOURCES = 18;
const NO_SECTIONS = 27;
const one = numberValue("u8", 1);

function setRequest(key: string): Uint8Array {
  return protocol.encodeSetRequest(key, one);
}

function keysUnder(client: CmapTestClient, prefix: string | null): string[] {
  const handle = client.iterate(prefix);
  const keys: string[] = [];
  for (let key = client.next(handle); typeof key === "string"; key = client.next(handle)) keys.push(key);
  return keys;
}

/** Measures CPU time in ms, which does not grow when the machine is busy. */
function cpuMs(work: () => void): number {
  const start = process.cpuUsage();
  work();
  return process.cpuUsage(start).user / 1000;
}

/** Removing one client's trackers takes 25 ms. A quadratic algorithm would take 3 s. */
const MAX_CLOSE_MS = 1250;

describe("iterations (spec quorum 4.2)", () => {
  it("are ordered by the bytes of the keys, as recorded from C", () => {
    const { keys }: { keys: string[] } = JSON.parse(
      readFileSync(new URL("./vectors/cmap-key-order.json", import.meta.url), "utf8"),
    );
    const client = new CmapNode().client();
    for (const key of [...keys].reverse()) expect(client.set(`t.o.${key}`, one)).toBe(OK);
    expect(keysUnder(client, "t.o.")).toEqual(keys.map((key) => `t.o.${key}`));
  });

  it("continue correctly when keys are added and deleted", { tags: "slow" }, async () => {
    const step = fc.record({ what: fc.constantFrom("set", "delete", "next"), key: fc.nat(5) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const client = new CmapNode().client();
        client.track("it.", 15);
        const handle = client.iterate("it.");
        const present = new Set<string>();
        let last = "";
        for (const { what, key: number } of steps) {
          const key = `it.${number}`;
          if (what === "next") {
            const next = [...present].sort().find((one) => one > last);
            expect(client.next(handle)).toBe(next ?? NO_SECTIONS);
            last = next ?? last;
          } else if (what === "set") {
            expect(client.set(key, one)).toBe(OK);
            present.add(key);
          } else {
            client.reported();
            // The key is deleted at once, not when the iterator moves on.
            expect(client.delete(key)).toBe(present.has(key) ? OK : NOT_EXIST);
            expect(client.reported()).toEqual(present.delete(key) ? [`1 ${key}`] : []);
            expect(client.get(key)).toBe(NOT_EXIST);
          }
        }
      }),
    );
  });

  it("and trackers are bounded for each client, and end with it", { tags: "slow" }, () => {
    const node = new CmapNode();
    const client = node.client();
    // A program that never finalizes its iterations loses the oldest, and can go on.
    node.map.setNumber("x.1", "u8", 1);
    const handles = Array.from({ length: 1025 }, () => client.iterate("x"));
    expect([0, 1, 1024].map((index) => client.next(handles[index]!))).toEqual([BAD_HANDLE, "x.1", "x.1"]);
    for (let i = 0; i < 16_384; i++) if (client.track(`k.${i}`, 15) !== OK) throw new Error(`${i}`);
    expect(client.track("one.more", 7)).toBe(NO_RESOURCES);
    node.map.setNumber("k.1", "u8", 1);
    expect(client.reported()).toEqual(["4 k.1"]);
    expect(cpuMs(() => client.close())).toBeLessThan(MAX_CLOSE_MS);
    node.map.setNumber("k.1", "u8", 2);
    expect(client.reported()).toEqual([]);
  });
});

describe("malformed requests (spec quorum 11, row 5)", () => {
  it("with a value length beyond the message", () => {
    const node = new CmapNode();
    const client = node.client();
    for (const length of [2n, 16_384n, 0xffff_ffffn, 0xffff_ffff_ffff_ffffn]) {
      const request = setRequest("a.b");
      new DataView(request.buffer).setBigUint64(280, length, true);
      expect(client.request(request)).toBe(INVALID_PARAM);
    }
    expect(node.map.has("a.b")).toBe(false);
  });

  it("with unterminated names, short messages and huge buffers", () => {
    const client = new CmapNode().client();
    const request = setRequest("a.b");
    request.fill(0x61, 24, 280);
    expect(client.request(request)).toBe(INVALID_PARAM);
    for (let id = 0; id <= 9; id++) {
      const bare = requestHeader.encode({ id, size: 16 });
      expect(client.request(bare)).toBe(INVALID_PARAM);
    }
    client.set("a.b", one);
    expect(client.get("a.b", 65_537)).toBe(8);
    expect(client.get("a.b", 2 ** 40)).toBe(8);
    expect(client.get("a.b", 65_536)).toBe(OK);
  });

  it("with unknown handles, or those of another client", () => {
    const node = new CmapNode();
    const [mine, other] = [node.client(), node.client()];
    const handle = mine.iterate(null);
    for (const id of [5, 6, 8]) {
      const request = encodeRequest(id, protocol.handleRequest, { handle: handle + 1n });
      expect(mine.request(request)).toBe(BAD_HANDLE);
      new DataView(request.buffer).setBigUint64(16, handle, true);
      expect(other.request(request)).toBe(BAD_HANDLE);
    }
  });

  it("get one answer each, whatever their bytes", async () => {
    const node = new CmapNode({ statistics: new StatisticsMap() });
    const client = node.client();
    const seeds = [
      setRequest("a.b"),
      encodeRequest(2, protocol.getRequest, { key: "a.b", bufferLength: 16 }),
      encodeRequest(7, protocol.trackAddRequest, { key: "a.b", type: 15, cookie: 1n }),
      encodeRequest(9, protocol.setCurrentMapRequest, { map: 1 }),
    ];
    const patches = fc.array(fc.tuple(fc.integer({ min: 16, max: 300 }), fc.nat(255)), { maxLength: 6 });
    await fc.assert(
      fc.property(
        fc.constantFrom(...seeds),
        patches,
        fc.integer({ min: 16, max: 300 }),
        (seed, list, cut) => {
          const bytes = seed.slice(0, cut);
          for (const [at, byte] of list) if (at < bytes.length) bytes[at] = byte;
          requestHeader.encodeInto({ id: requestHeader.decode(seed).id, size: bytes.length }, bytes);
          expect(client.request(bytes)).toBeTypeOf("number");
        },
      ),
    );
  });
});

describe("keys that clients may not change (spec quorum 4.6)", () => {
  const readOnly = [
    // One key for each prefix.
    "internal_configuration.service.0.name",
    "runtime.services.cpg.0.rx",
    "runtime.config.totem.token",
    "runtime.totem.pg.msg_reserved",
    "runtime.defined_services.jobs.state",
    "runtime.lock.reason",
    "uidgid.config.uid.0",
    "system.x",
    "nodelist.node.0.name",
    ..."crypto_cipher crypto_hash crypto_model keyfile key secauth ip_version rrp_mode transport cluster_name"
      .concat(" cluster_uuid netmtu threads version nodeid clear_node_high_bit")
      .split(" ")
      .map((name) => `totem.${name}`),
    "config.reload_in_progress",
    "config.totemconfig_reload_in_progress",
    "nodelist.local_node_pos",
  ];

  it.each(readOnly)("%s: no set, delete or increment", (key) => {
    const node = new CmapNode();
    node.map.setNumber(key, "u32", 1);
    const client = node.client();
    expect(client.set(key, one)).toBe(ACCESS);
    expect(client.delete(key)).toBe(ACCESS);
    const { REQUEST_ID, adjustRequest } = protocol;
    const adjust = encodeRequest(REQUEST_ID.adjust, adjustRequest, { key, step: 1 });
    expect(client.request(adjust)).toBe(ACCESS);
    expect(node.map.number(key, "u32")).toBe(1);
  });

  it("are checked before the name, and other keys stay writable", () => {
    const client = new CmapNode().client();
    expect(client.set("system. x", one)).toBe(ACCESS);
    expect(client.set("sys tem.x", one)).toBe(NAME_TOO_LONG);
    for (const key of ["totem.token", "runtime.votequorum.x", "runtime.members.1.ip", "totem.version2"])
      expect(client.set(key, one)).toBe(OK);
  });
});

describe("the maps of a connection (spec quorum 4.5)", () => {
  it("release many statistics trackers quickly", () => {
    const statistics = new StatisticsMap();
    const ends = Array.from({ length: 16_384 }, (_, i) => statistics.track(`k.${i}`, 7, () => undefined));
    const endAll = () => {
      for (const end of ends) if (typeof end === "function") end();
    };
    expect(cpuMs(endAll)).toBeLessThan(MAX_CLOSE_MS);
  });

  it("are not changed while an iteration or a tracker is open", () => {
    const node = new CmapNode();
    const client = node.client();
    const handle = client.iterate(null);
    expect(client.setMap(1)).toBe(BUSY);
    const { REQUEST_ID, handleRequest } = protocol;
    client.request(encodeRequest(REQUEST_ID.iterFinalize, handleRequest, { handle }));
    expect(client.setMap(1)).toBe(OK);
    expect(client.set("a.b", one)).toBe(ACCESS);
    expect(client.setMap(0)).toBe(OK);
    expect(client.set("a.b", one)).toBe(OK);
    client.track("a.b", 7);
    expect(client.setMap(1)).toBe(BUSY);
  });

  it.each([
    ["knet", "knet totem"],
    ["ipc", "ipc"],
    ["totem", "totem"],
    ["schedmiss", "schedmiss"],
    ["all", "knet ipc totem schedmiss"],
    ["totem.and.more", "totem"],
  ])("clear %s resets %s", (word, wanted) => {
    const statistics = new StatisticsMap();
    const cleared: string[] = [];
    for (const subject of ["knet", "ipc", "totem", "schedmiss"] as const)
      statistics.onClear(subject, () => cleared.push(subject));
    const client = new CmapNode({ statistics }).client();
    client.setMap(1);
    expect(client.set(`stats.clear.${word}`, stringValue("whatever"))).toBe(OK);
    expect(cleared.join(" ")).toBe(wanted);
    expect(client.set("stats.clear.", one)).toBe(19);
    expect(client.delete(`stats.clear.${word}`)).toBe(19);
  });

  it("report changed statistics every 1.5 s, and never silent keys", () => {
    const statistics = new StatisticsMap();
    const node = new CmapNode({ statistics });
    let value = 1n;
    statistics.add("stats.srp.x", { type: "u64", read: () => bigValue("u64", value) });
    const client = node.client();
    client.setMap(1);
    expect(client.track("stats.srp.x", 2)).toBe(OK);
    expect(client.track("stats.", 13)).toBe(OK);
    statistics.add("stats.schedmiss.0.delay", { type: "flt", read: () => numberValue("flt", 1) }, true);
    node.expireTimers();
    expect(client.reported()).toEqual([]);
    value = 2n;
    node.expireTimers();
    node.expireTimers();
    expect(client.reported()).toEqual(["2 stats.srp.x"]);
    // A client that tracks only the key's deletion gets no other events. C notifies every tracker of the key.
    const other = node.client();
    other.setMap(1);
    expect(other.track("stats.srp.x", 1)).toBe(OK);
    value = 3n;
    node.expireTimers();
    expect([client.reported(), other.reported()]).toEqual([["2 stats.srp.x"], []]);
    statistics.remove("stats.srp.x");
    expect([client.reported(), other.reported()]).toEqual([["1 stats.srp.x"], ["1 stats.srp.x"]]);
    client.close();
    node.expireTimers();
    node.expireTimers();
    expect(node.timers).toEqual([]);
  });
});

describe("a write that triggers an action", () => {
  const FAILED_OPERATION = 21;

  function pendingWrite() {
    let finish: (succeeded: boolean) => void = () => undefined;
    const action = new Promise<boolean>((resolve) => {
      finish = resolve;
    });
    const node = new CmapNode({ pendingAction: (key) => (key === "dump" ? action : null) });
    const client = node.client();
    expect(client.set("dump", one)).toBeNull();
    const end = (succeeded: boolean) => {
      finish(succeeded);
      return action;
    };
    return { node, client, end };
  }

  it.each([
    [true, OK],
    [false, FAILED_OPERATION],
  ])("is answered when the action has ended, with success %s", async (succeeded, code) => {
    const { client, end } = pendingWrite();
    await end(succeeded);
    expect(client.error()).toBe(code);
  });

  it("holds back the next request of that client, and of no other", async () => {
    const { node, client, end } = pendingWrite();
    expect([client.get("dump"), node.client().get("dump")]).toEqual(["later", OK]);
    await end(true);
    expect(client.get("dump")).toBe(OK);
  });
});

it("lets only root and the node's own user force a service", () => {
  const node = new CmapNode();
  node.ownerUid = 1000;
  const setAs = (uid: number, key: string) => {
    const client = Object.assign(node.client(), { credentials: { uid, gid: 0, pid: 1 } });
    client.set(key, { type: "u8", bytes: Uint8Array.of(1) });
    return node.map.delete(key);
  };
  expect([0, 1000, 1001].map((uid) => setAs(uid, "runtime.force_service.jobs"))).toEqual([true, true, false]);
  expect(setAs(1001, "my.key")).toBe(true);
});
