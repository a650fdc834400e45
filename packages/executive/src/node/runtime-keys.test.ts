import { readFileSync } from "node:fs";
import { Icmap } from "@corosync/icmap";
import { numberValue, stringValue } from "@corosync/icmap/internal";
import type { TotemConfig } from "@corosync/totem";
import { totemConfig } from "@corosync/totem/internal";
import { assert, describe, expect, it, vi } from "vitest";
import { type ChangingRing, followTotemKeys } from "./runtime-keys.ts";
import { watchTriggers } from "./trigger-keys.ts";

interface Recorded {
  situation: string;
  log?: string[];
  keys: string[];
}

const vector: { records: Recorded[] } = JSON.parse(
  readFileSync(new URL("../../test/vectors/cmap-runtime-changes.json", import.meta.url), "utf8"),
);
const records = vector.records.filter(({ situation }) => situation.includes("totem."));
/** The recorded command whose value C applies, although it is out of range. */
const OUT_OF_RANGE = "set totem.token u32 10";

function start(memberCount = 1, more: Partial<ChangingRing> = {}) {
  const map = new Icmap();
  const applied: TotemConfig[] = [];
  const log: string[] = [];
  map.setNumber("totem.version", "u32", 2);
  followTotemKeys(map, {
    memberCount,
    knet: false,
    transport: { setBlockUnlistedIps: vi.fn(), setDowncheckMs: vi.fn() },
    reconfigure: (config) => applied.push(config),
    log: (level, text) => log.push(`${level} ${text}`),
    applyMtu: null,
    ...more,
  });
  return { map, applied, log };
}

/** Does what `corosync-cmapctl` did: `set KEY TYPE VALUE` or `delete KEY`. */
function act(map: Icmap, situation: string): void {
  const [verb, key, type, value] = situation.split(" ");
  assert(key);
  if (verb === "delete") map.delete(key);
  else if (type === "str") {
    assert(value !== undefined);
    map.set(key, stringValue(value));
  } else map.set(key, numberValue("u32", Number(value)));
}

describe("keys of totem that are written while the ring runs (spec config 7.2)", () => {
  it("have the effects recorded from C, one after the other, but for a value out of range", () => {
    const { map, log } = start();
    // The map starts without the `runtime.config.totem.*` keys, so a first write is needed to create them.
    act(map, "set totem.token u32 3000");
    for (const { situation, keys } of records) {
      act(map, situation);
      const wanted = keys.filter((line) => !line.includes("knet_ping"));
      const names = wanted.map((line) => line.slice(0, line.indexOf(" ")));
      const shown = names.map((key) => `${key} (u32) = ${map.number(key, "u32")}`);
      if (situation === OUT_OF_RANGE) {
        expect(map.number("runtime.config.totem.token", "u32")).toBe(4000);
        expect(log).toEqual(["error parse error in config: token must be at least 30 ms, but is 10 ms"]);
      } else expect(shown, situation).toEqual(wanted);
    }
    expect(records.length).toBeGreaterThanOrEqual(5);
  });

  it("are applied to the ring, taking the number of nodes into account", () => {
    const { map, applied } = start(1);
    for (const node of [0, 1, 2]) map.setString(`nodelist.node.${node}.ring0_addr`, "192.0.2.1");
    map.setNumber("totem.token", "u32", 4000);
    expect(applied.at(-1)).toEqual(
      totemConfig(3, { tokenTimeoutMs: 4650, tokenRetransmitMs: 1107, holdMs: 875, consensusMs: 5580 }),
    );
    expect(map.number("runtime.config.totem.token", "u32")).toBe(4650);
    map.setNumber("totem.token_coefficient", "u32", 0);
    expect(applied.at(-1)?.tokenTimeoutMs).toBe(4000);
    map.delete("totem.token_coefficient");
    expect(applied.at(-1)?.tokenTimeoutMs).toBe(4650);
  });

  it.each([
    ["block_unlisted_ips str no", "only transport udpu uses this key", {}],
    ["block_unlisted_ips str no", "only transport udpu uses this key", { knet: false }],
    ["downcheck u32 77", "only transports udp and udpu use this key", {}],
    ["knet_compression_model str zlib", "change this key in corosync.conf", {}],
    ["knet_compression_threshold u32 500", "change this key in corosync.conf", {}],
    ["knet_mtu u32 575", "the value must be 0 or between 576 and 65535, but is 575", {}],
    ["knet_mtu u32 65536", "the value must be 0 or between 576 and 65535, but is 65536", {}],
    ["knet_mtu u32 1200", "only transport knet uses this key", { knet: false }],
    ["knet_mtu u32 1200", "this key is read only at startup", { applyMtu: null }],
  ])("are not shown as effective if they are not: %s, %s", (write, reason, more) => {
    const applyMtu = vi.fn();
    const { map, log, applied } = start(1, { knet: true, transport: {}, applyMtu, ...more });
    const key = `totem.${write.split(" ")[0]}`;
    act(map, "set totem.token u32 3000");
    const before = map.get(`runtime.config.${key}`);
    act(map, `set totem.${write}`);
    act(map, "set totem.token u32 4000");
    expect(map.get(`runtime.config.${key}`)).toEqual(before);
    expect(log).toEqual([expect.stringContaining(`${key} in the map has no effect: ${reason}`)]);
    expect(applyMtu).not.toHaveBeenCalled();
    expect(applied.at(-1)?.tokenTimeoutMs).toBe(4000);
  });

  it("are shown as effective if the transport uses them", () => {
    const { map, log } = start();
    act(map, "set totem.token u32 3000");
    act(map, "set totem.block_unlisted_ips str no");
    act(map, "set totem.downcheck u32 77");
    expect(map.number("runtime.config.totem.block_unlisted_ips", "u32")).toBe(0);
    expect(map.number("runtime.config.totem.downcheck", "u32")).toBe(77);
    expect(log).toEqual([]);
  });

  it("reach knet if they change the interval of the MTU discovery", () => {
    const applyMtu = vi.fn();
    const { map } = start(1, { knet: true, applyMtu });
    act(map, "set totem.token u32 3000");
    act(map, "set totem.knet_pmtud_interval u32 5");
    expect(applyMtu).toHaveBeenCalledOnce();
  });

  it("wait for the end of a reload", () => {
    const { map, applied } = start();
    map.setNumber("config.reload_in_progress", "u8", 1);
    map.setNumber("totem.token", "u32", 4000);
    expect(applied).toEqual([]);
    map.setNumber("config.reload_in_progress", "u8", 0);
    map.setNumber("totem.token", "u32", 4001);
    expect(applied).toHaveLength(1);
  });
});

describe("trigger keys (spec config 7.2)", () => {
  const start = () => {
    const map = new Icmap();
    const done: string[] = [];
    watchTriggers(map, {
      dumpFlightData: () => done.push("dump"),
      forceGather: () => done.push(`gather while ${map.string("runtime.force_gather")}`),
      log: (level, text) => done.push(`${level} ${text}`),
    });
    return { map, done };
  };

  it("exist from the start with the value no", () => {
    const { map, done } = start();
    expect([...map.keys()].map((key) => `${key} ${map.string(key)}`)).toEqual([
      "runtime.blackbox.dump_flight_data no",
      "runtime.blackbox.dump_state no",
      "runtime.force_gather no",
    ]);
    expect(done).toEqual([]);
  });

  it("form a new ring for any value except no, and are reset to no", () => {
    const { map, done } = start();
    map.setString("runtime.force_gather", "yes");
    expect(done).toEqual([
      "error Forming a new ring on request, because runtime.force_gather was set",
      "gather while no",
    ]);
    map.setNumber("runtime.force_gather", "u8", 0);
    expect(done).toHaveLength(4);
    map.delete("runtime.force_gather");
    map.setString("runtime.force_gather", "no");
    expect(done).toHaveLength(4);
  });

  it("write the flight data at each change, and nothing for dump_state", () => {
    const { map, done } = start();
    map.setString("runtime.blackbox.dump_flight_data", "yes");
    map.setString("runtime.blackbox.dump_flight_data", "yes");
    map.setString("runtime.blackbox.dump_state", "yes");
    expect(done).toEqual(["dump"]);
  });
});
