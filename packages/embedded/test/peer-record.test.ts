import { Database, joinFields, openSqlite, StoreState } from "@corosync/replica/internal/engine";
import { describe, expect, it } from "vitest";
import { PeerRecord } from "../src/peer-record.ts";
import { isQuorate, type PeerStatus } from "../src/peer-status.ts";

const [TWO, THREE, OTHER] = [
  ["a:1", "b:1"],
  ["a:1", "b:1", "c:1"],
  ["a:1", "d:1"],
];

function recordWith() {
  const state = new StoreState(new Database(openSqlite(null)));
  const record = new PeerRecord({
    get state() {
      return { records: state.entriesOf("") };
    },
  });
  const apply = (command: string[] | null) => command && state.apply(joinFields(command), 0, 0);
  /** Returns what an instance wants, which must be the same before and after its option is recorded. */
  const start = (name: string, option: string[]) => {
    const wanted = record.wantedBy(name, option);
    apply(record.recording(name, option));
    expect([record.wantedBy(name, option), record.recording(name, option)]).toEqual([wanted, null]);
    return wanted;
  };
  return { start, setPeers: (names: string[], option: string[]) => apply(record.requesting(names, option)) };
}

describe("an instance wants", () => {
  it("the list of setPeers through restarts, until its option changes", () => {
    const { start, setPeers } = recordWith();
    expect(start("a:1", TWO)).toEqual(TWO);
    setPeers(THREE, TWO);
    expect([start("a:1", TWO), start("a:1", OTHER), start("a:1", OTHER)]).toEqual([THREE, OTHER, OTHER]);
    setPeers(THREE, OTHER);
    expect(start("a:1", OTHER)).toEqual(THREE);
  });

  it("to stay removed until most of those that stayed list it again, and from then on its option", () => {
    const { start, setPeers } = recordWith();
    for (const name of THREE) start(name, THREE);
    setPeers(TWO, THREE);
    expect(start("c:1", THREE)).toEqual(TWO);
    for (const name of TWO) start(name, TWO);
    start("a:1", THREE);
    expect(start("c:1", THREE)).toEqual(TWO);
    start("b:1", THREE);
    expect(start("c:1", THREE)).toEqual(THREE);
    start("a:1", OTHER);
    expect(start("c:1", THREE)).toEqual(THREE);
  });

  it("its option if it is new, unless that is the very list which setPeers has replaced", () => {
    const { start, setPeers } = recordWith();
    setPeers(THREE, TWO);
    expect([start("d:1", OTHER), start("b:1", TWO)]).toEqual([OTHER, THREE]);
  });
});

describe("a ring is quorate", () => {
  const term = (number: number, current: number[], previous: number[] = [], epoch = 1) => ({
    epoch,
    number,
    current,
    previous,
  });
  const ring = (terms: Record<number, PeerStatus["term"]>) =>
    isQuorate(
      new Map(
        Object.entries(terms).map(([id, term]) => [Number(id), { ring: 4, name: "", option: [], term }]),
      ),
    );

  it("with a majority of the latest voters, and not before there are any", () => {
    const [three, five] = [term(1, [1, 2, 3]), term(3, [1, 2, 3, 4, 5])];
    expect([
      ring({ 1: null, 2: null }),
      ring({ 1: three, 2: null }),
      ring({ 1: three, 4: null, 5: null }),
    ]).toEqual([false, true, false]);
    expect([
      ring({ 1: three, 2: five }),
      ring({ 1: three, 4: five, 5: null }),
      ring({ 1: term(1, [1, 2]) }),
    ]).toEqual([false, true, false]);
  });

  it("with a majority of both lists while they change, and of each cluster when two have met", () => {
    const joint = term(2, [3, 4, 5], [1, 2, 3]);
    expect([
      ring({ 1: joint, 2: joint }),
      ring({ 4: joint, 3: joint }),
      ring({ 2: joint, 3: joint, 4: null }),
    ]).toEqual([false, false, true]);
    expect(ring({ 1: term(9, [1]), 2: term(1, [2, 3, 4], [], 2) })).toBe(false);
  });
});
