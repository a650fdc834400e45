import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { PacketStore, SORT_QUEUE_SLOTS } from "./packet-store.ts";
import { sequenceAfter, sequenceBefore } from "./sequence.ts";

const SHORTLY_BEFORE_WRAP = 0xfffffd00;

function packet(seq: number, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => (seq * 7 + i) % 256);
}

describe("PacketStore", () => {
  it("behaves as a map with a window, whatever is added and released", { tags: "slow" }, async () => {
    const step = fc.oneof(
      fc.record({ add: fc.integer({ min: 0, max: 900 }), length: fc.integer({ min: 1, max: 90 }) }),
      fc.record({ release: fc.integer({ min: 0, max: 60 }) }),
    );
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 300 }),
        fc.constantFrom(0, SHORTLY_BEFORE_WRAP),
        (steps, start) => {
          const store = new PacketStore(64, start);
          const model = new Map<number, Uint8Array>();
          let head: number = start;
          for (const action of steps) {
            if ("add" in action) {
              const seq = sequenceAfter(head, action.add);
              const bytes = packet(seq, action.length);
              expect(store.add(seq, bytes, 0, bytes.length)).toBe(!model.has(seq));
              if (!model.has(seq)) model.set(seq, bytes);
            } else {
              for (let i = 0; i <= action.release; i++) model.delete(sequenceAfter(head, i));
              head = sequenceAfter(head, action.release + 1);
              store.release(sequenceBefore(head));
            }
          }
          for (let i = 0; i < 1100; i++) {
            const seq = sequenceAfter(head, i);
            const found = store.locate(seq);
            const expected = model.get(seq);
            if ((found !== null) !== model.has(seq)) throw new Error(`presence of ${seq} differs`);
            if (expected !== undefined) expect(Buffer.compare(found!.copy(), expected)).toBe(0);
          }
        },
      ),
    );
  });

  it("refuses what lies before the window or 16384 beyond it (spec totem 3.2)", () => {
    const store = new PacketStore(8);
    store.release(99);
    const bytes = packet(1, 4);
    expect(store.add(99, bytes, 0, 4)).toBe(false);
    expect(store.add(100 + SORT_QUEUE_SLOTS, bytes, 0, 4)).toBe(false);
    expect(store.add(100 + SORT_QUEUE_SLOTS - 1, bytes, 0, 4)).toBe(true);
    expect(store.add(100, bytes, 0, 4)).toBe(true);
  });

  it("starts small for any packet size, and shrinks again after growing", () => {
    const store = new PacketStore(65_544);
    const firstBytes = store.slab.length;
    expect(firstBytes).toBeLessThan(2 ** 21);
    for (let seq = 1; seq <= 100; seq++) store.add(seq, packet(seq, 2000), 0, 2000);
    expect(store.slotCount).toBe(128);
    expect(store.locate(77)?.copy()).toEqual(packet(77, 2000));
    store.reset();
    expect(store.slab.length).toBe(firstBytes);
  });

  it("counts the misses of each sequence, and keeps the counts when it grows", () => {
    const store = new PacketStore(8);
    expect(store.countMiss(5)).toBe(1);
    expect(store.countMiss(5)).toBe(2);
    expect(store.countMiss(6)).toBe(1);
    expect(store.countMiss(5)).toBe(3);
    store.ensure(2000);
    expect(store.countMiss(5)).toBe(4);
  });

  it("keeps the count in its first slot too when it grows", () => {
    const store = new PacketStore(8, 2047);
    store.countMiss(2048);
    store.ensure(4000);
    expect(store.countMiss(2048)).toBe(2);
  });

  it("frees a packet that arrived after it was missed", () => {
    const store = new PacketStore(8);
    store.countMiss(5);
    store.ensure(2000);
    store.add(5, packet(5, 3), 0, 3);
    store.release(5);
    expect(store.has(5)).toBe(false);
  });

  it("stores packets longer than its stride and frees them on reset", () => {
    const store = new PacketStore(16);
    const large = packet(3, 5000);
    expect(store.add(3, large, 0, large.length)).toBe(true);
    expect(store.locate(3)?.copy()).toEqual(large);
    store.ensure(700);
    expect(store.locate(3)?.length).toBe(5000);
    store.reset();
    expect(store.has(3)).toBe(false);
  });

  it("discards packets after a sequence, including long ones, and accepts them again", () => {
    const store = new PacketStore(16);
    for (const seq of [1, 2, 3, 300]) store.add(seq, packet(seq, 3), 0, 3);
    store.add(4, packet(4, 100), 0, 100);
    store.forgetAfter(2);
    expect([1, 2, 3, 4, 300].filter((seq) => store.has(seq))).toEqual([1, 2]);
    expect(store.add(4, packet(4, 3), 0, 3)).toBe(true);
    store.forgetAfter(0);
    expect([1, 2, 3, 4, 300].filter((seq) => store.has(seq))).toEqual([]);
  });
});

describe("invariants of PacketStore", () => {
  it("rejects a packet that overflows its slot", () => {
    const store = new PacketStore(64, 0);
    store.occupy(1, 64);
    expect(() => store.occupy(2, 65)).toThrow("invariant violated: packet 2 of 65 bytes overflows its slot");
    expect(store.has(2)).toBe(false);
  });

  it("rejects a release that moves the window backwards or past its slots", () => {
    const store = new PacketStore(64, 0);
    store.release(5);
    store.release(5);
    expect(() => store.release(4)).toThrow("invariant violated: freeing packets up to 4,");
    expect(() => store.release(6 + store.slotCount)).toThrow("invariant violated: freeing packets");
  });
});
