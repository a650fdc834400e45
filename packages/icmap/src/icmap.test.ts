import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Icmap } from "./icmap.ts";
import { bigValue, type IcmapValue, numberValue, stringValue } from "./icmap-value.ts";

function code(change: () => void): string {
  try {
    change();
  } catch (error) {
    return (error as { code: string }).code;
  }
  return "CS_OK";
}

describe("values (spec services-quorum-cmap-cfg 4.1)", () => {
  it("are read back with their type and by no other", () => {
    const map = new Icmap();
    map.setNumber("key.i8", "i8", -1);
    map.setNumber("key.dbl", "dbl", 0.1);
    map.setU64("key.u64", 2n ** 64n - 1n);
    map.setString("key.str", "h\xe9");
    expect(map.number("key.i8", "i8")).toBe(-1);
    expect(map.number("key.i8", "u8")).toBeUndefined();
    expect(map.number("key.dbl", "dbl")).toBe(0.1);
    expect(map.u64("key.u64")).toBe(2n ** 64n - 1n);
    expect(map.string("key.str")).toBe("h\xe9");
    expect(map.get("key.str")).toEqual({ type: "str", bytes: Uint8Array.of(0x68, 0xc3, 0xa9, 0) });
    expect(map.get("key.none")).toBeUndefined();
  });

  it("have the exact length of a number", () => {
    const set = (type: IcmapValue["type"], length: number) =>
      code(() => new Icmap().set("key", { type, bytes: new Uint8Array(length) }));
    for (const [type, length] of [
      ["u8", 1],
      ["i16", 2],
      ["u32", 4],
      ["flt", 4],
      ["u64", 8],
      ["dbl", 8],
    ] as const) {
      expect(set(type, length)).toBe("CS_OK");
      expect(set(type, length + 1)).toBe("CS_ERR_INVALID_PARAM");
      expect(set(type, length - 1)).toBe("CS_ERR_INVALID_PARAM");
    }
    expect(set("bin", 0)).toBe("CS_OK");
    expect(set("bin", 16384)).toBe("CS_OK");
    expect(set("bin", 16385)).toBe("CS_ERR_INVALID_PARAM");
  });

  it("of strings must have no lone surrogate", () => {
    expect(code(() => new Icmap().setString("key", "a\ud83d"))).toBe("CS_ERR_INVALID_PARAM");
  });

  it("of strings end at their first NUL, which may be missing or last", () => {
    const set = (...bytes: number[]) => {
      const map = new Icmap();
      const result = code(() => map.set("key", { type: "str", bytes: Uint8Array.from(bytes) }));
      return [result, map.get("key")?.bytes.length];
    };
    expect(set(0x61, 0x62)).toEqual(["CS_OK", 3]);
    expect(set(0x61, 0)).toEqual(["CS_OK", 2]);
    expect(set()).toEqual(["CS_OK", 1]);
    expect(set(0x61, 0, 0)).toEqual(["CS_ERR_INVALID_PARAM", undefined]);
    expect(set(...new Array<number>(16384).fill(0x61), 0)).toEqual(["CS_OK", 16385]);
    expect(set(...new Array<number>(16385).fill(0x61))).toEqual(["CS_ERR_INVALID_PARAM", undefined]);
  });

  it("are copied, so the caller may reuse its bytes", () => {
    const map = new Icmap();
    const bytes = Uint8Array.of(1, 2);
    map.set("key", { type: "bin", bytes });
    bytes[0] = 9;
    expect(map.get("key")!.bytes[0]).toBe(1);
  });

  it("are adjusted modulo their size, if they are integers", () => {
    const map = new Icmap();
    map.setNumber("key.u8", "u8", 255);
    map.adjust("key.u8", 1);
    expect(map.number("key.u8", "u8")).toBe(0);
    map.setNumber("key.i32", "i32", -(2 ** 31));
    map.adjust("key.i32", -1);
    expect(map.number("key.i32", "i32")).toBe(2 ** 31 - 1);
    map.setU64("key.u64", 0n);
    map.adjust("key.u64", -1);
    expect(map.u64("key.u64")).toBe(2n ** 64n - 1n);
    map.setNumber("key.flt", "flt", 1);
    map.setString("key.str", "1");
    expect(code(() => map.adjust("key.flt", 1))).toBe("CS_ERR_INVALID_PARAM");
    expect(code(() => map.adjust("key.str", 1))).toBe("CS_ERR_INVALID_PARAM");
    expect(code(() => map.adjust("key.none", 1))).toBe("CS_ERR_NOT_EXIST");
  });
});

describe("keys (spec services-quorum-cmap-cfg 4.1, 4.2)", () => {
  it("have 3 to 255 characters of a narrow set", () => {
    const set = (key: string) => code(() => new Icmap().setNumber(key, "u8", 1));
    for (const key of ["abc", "A_z.0-9/:", "k".repeat(255)]) expect(set(key)).toBe("CS_OK");
    for (const key of ["", "ab", "k".repeat(256), "a b", "k\xe9y", "key\0"])
      expect(set(key)).toBe("CS_ERR_NAME_TOO_LONG");
  });

  it("come in the order of their bytes, a key before its extensions", () => {
    const map = new Icmap();
    for (const key of ["node.2", "node.10", "node", "Zed", "node.1.a"]) map.setNumber(key, "u8", 1);
    expect([...map.keys()]).toEqual(["Zed", "node", "node.1.a", "node.10", "node.2"]);
    expect([...map.keys("node.1")]).toEqual(["node.1.a", "node.10"]);
  });

  it("can be added and deleted during an iteration", () => {
    const map = new Icmap();
    for (const key of ["key.b", "key.d"]) map.setNumber(key, "u8", 1);
    const seen: string[] = [];
    for (const key of map.keys("key.")) {
      seen.push(key);
      if (key === "key.b") {
        map.delete("key.b");
        map.delete("key.b");
        map.setNumber("key.a", "u8", 1);
        map.setNumber("key.c", "u8", 1);
      }
    }
    expect(seen).toEqual(["key.b", "key.c", "key.d"]);
  });

  it("agree with a plain sorted map after any changes", async () => {
    const key = fc.stringMatching(/^[ab.]{3,5}$/);
    await fc.assert(
      fc.property(fc.array(fc.tuple(key, fc.boolean())), key, (changes, prefix) => {
        const map = new Icmap();
        const model = new Set<string>();
        for (const [name, present] of changes) {
          if (present) map.setNumber(name, "u8", 1);
          else map.delete(name);
          if (present) model.add(name);
          else model.delete(name);
        }
        const start = prefix.slice(0, 2);
        expect([...map.keys(start)]).toEqual([...model].filter((name) => name.startsWith(start)).sort());
        expect(map.size).toBe(model.size);
      }),
    );
  });

  it("are counted with their values in bytes, whatever becomes of them", () => {
    const map = new Icmap();
    map.setString("key.a", "four");
    map.setNumber("key.b", "u32", 1);
    map.counter("key.c").increment();
    expect(map.byteLength).toBe(5 + 5 + (5 + 4) + (5 + 8));
    map.setString("key.a", "much longer");
    map.setNumber("key.b", "u8", 1);
    map.adjust("key.b", 1);
    expect(map.byteLength).toBe(5 + 12 + (5 + 1) + (5 + 8));
    // The value that the listener sets is the one that gets deleted.
    map.track("key.a", { delete: true }, () => map.setString("key.a", "x"));
    for (const key of ["key.a", "key.b", "key.c", "key.d"]) map.delete(key);
    expect(map.byteLength).toBe(0);
  });

  it("can be read-only for clients, one by one or by prefix; the map itself still changes them", () => {
    const map = new Icmap();
    map.setReadOnly("totem.version", false);
    map.setReadOnly("runtime.services.", true);
    expect(map.isReadOnly("totem.version")).toBe(true);
    expect(map.isReadOnly("totem.version2")).toBe(false);
    expect(map.isReadOnly("runtime.services.cpg.0.rx")).toBe(true);
    expect(code(() => map.setNumber("totem.version", "u32", 2))).toBe("CS_OK");
  });
});

describe("tracking (spec services-quorum-cmap-cfg 4.3, 4.4)", () => {
  const ALL = { add: true, modify: true, delete: true } as const;

  it("reports the requested events, with new and old value", () => {
    const map = new Icmap();
    const reported: unknown[] = [];
    map.track("key.a", ALL, ({ event, new: now, old }) => reported.push([event, now, old]));
    map.track("key.a", { modify: true }, ({ event }) => reported.push(event));
    map.setNumber("key.a", "u8", 1);
    map.setNumber("key.a", "u8", 1);
    map.setString("key.a", "x");
    map.delete("key.a");
    const one = numberValue("u8", 1);
    const x = stringValue("x");
    expect(reported).toEqual([["add", one, null], "modify", ["modify", x, one], ["delete", null, x]]);
  });

  it("goes from the key to ever shorter prefixes, in C's order", () => {
    const map = new Icmap();
    const reported: string[] = [];
    const record = (name: string) => () => reported.push(name);
    map.track("", { ...ALL, prefix: true }, record("root 1"));
    map.track("", { ...ALL, prefix: true }, record("root 2"));
    map.track("key.", { ...ALL, prefix: true }, record("key. 1"));
    map.track("key.a", { ...ALL, prefix: true }, record("key.a prefix 1"));
    map.track("key.a", ALL, record("key.a 1"));
    map.track("key.a", ALL, record("key.a 2"));
    map.track("key.a", { ...ALL, prefix: true }, record("key.a prefix 2"));
    map.track("key.", { ...ALL, prefix: true }, record("key. 2"));
    map.track("key.", ALL, record("key. exact"));
    map.track("", ALL, record("never"));
    map.track("other.", { ...ALL, prefix: true }, record("never"));
    map.setNumber("key.a", "u8", 1);
    expect(reported).toEqual([
      "key.a 2",
      "key.a 1",
      "key.a prefix 1",
      "key.a prefix 2",
      "key. 1",
      "key. 2",
      "root 2",
      "root 1",
    ]);
  });

  it("reports a deletion while the key still exists", () => {
    const map = new Icmap();
    map.setNumber("key", "u8", 1);
    let seen: number | undefined;
    map.track("key", ALL, () => {
      seen = map.number("key", "u8");
      map.delete("other");
    });
    expect(map.delete("key")).toBe(true);
    expect(seen).toBe(1);
    expect(map.delete("key")).toBe(false);
  });

  it("lets listeners change the map, and reports nested changes first", () => {
    const map = new Icmap();
    const reported: number[] = [];
    map.track("quorum.cancel", { modify: true, add: true }, ({ new: now }) => {
      if (now!.bytes[0] !== 0) map.setNumber("quorum.cancel", "u8", 0);
    });
    map.track("quorum.", { modify: true, add: true, prefix: true }, ({ new: now }) =>
      reported.push(now!.bytes[0]!),
    );
    map.setNumber("quorum.cancel", "u8", 1);
    expect(reported).toEqual([0, 1]);
    expect(map.number("quorum.cancel", "u8")).toBe(0);
  });

  it("lets listeners end and add trackers within a change", () => {
    const map = new Icmap();
    const reported: string[] = [];
    let endSecond = () => {};
    map.track("key.", { add: true, prefix: true }, () => {
      reported.push("first");
      endSecond();
      map.track("key.", { add: true, prefix: true }, () => reported.push("late"));
    });
    endSecond = map.track("key.", { add: true, prefix: true }, () => reported.push("second"));
    map.setNumber("key.a", "u8", 1);
    expect(reported).toEqual(["first"]);
  });
});

describe("counters", () => {
  it("are values of type u64 that are rendered when they are read", () => {
    const map = new Icmap();
    const counter = map.counter("runtime.services.cpg.0.tx");
    expect(map.counter("runtime.services.cpg.0.tx")).toBe(counter);
    counter.increment();
    counter.increment();
    expect(map.get("runtime.services.cpg.0.tx")).toEqual(bigValue("u64", 2n));
    map.setU64("runtime.services.cpg.0.tx", 0n);
    counter.increment();
    expect(map.u64("runtime.services.cpg.0.tx")).toBe(1n);
  });

  it("report only the new value, also to trackers added later", () => {
    const map = new Icmap();
    const reported: unknown[] = [];
    const counter = map.counter("runtime.a");
    counter.increment();
    const end = map.track("runtime.", { modify: true, prefix: true }, ({ new: now, old }) =>
      reported.push([now, old]),
    );
    counter.increment();
    end();
    counter.increment();
    expect(reported).toEqual([[bigValue("u64", 2n), null]]);
  });

  it("are not slowed down by trackers of added or deleted keys", () => {
    const counting = (trackers: number) => {
      const map = new Icmap();
      const counter = map.counter("runtime.a");
      for (let i = 0; i < trackers; i++)
        map.track("runtime.", { add: true, delete: true, prefix: true }, () => expect.unreachable());
      const ofCounter = map.track("runtime.a", { modify: true }, () => undefined);
      const start = process.cpuUsage();
      for (let i = 0; i < 10_000; i++) counter.increment();
      // Unlike wall-clock time, CPU time does not grow when the machine is busy.
      const ms = process.cpuUsage(start).user / 1000;
      ofCounter();
      return ms;
    };
    counting(0);
    // Checking every tracker would take hundreds of times as long.
    expect(counting(20_000)).toBeLessThan(20 * counting(0) + 20);
  });
});

it("keeps its own copy of a value that is given in a Buffer", () => {
  const map = new Icmap();
  const bytes = Buffer.of(7);
  map.set("some.key", { type: "u8", bytes });
  bytes.fill(0);
  expect(map.number("some.key", "u8")).toBe(7);
});
