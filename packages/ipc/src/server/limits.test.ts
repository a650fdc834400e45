import { expect, it } from "vitest";
import { ConnectionLimit } from "./limits.ts";

const USER = { pid: 1, uid: 1000, gid: 1000 };
const ROOT = { pid: 2, uid: 0, gid: 0 };

/** Connects peers to a set of places, and records the names of those that were evicted. */
function visited(limit: number) {
  const places = new ConnectionLimit(limit);
  const gone: string[] = [];
  const come = (name: string, who: typeof USER | null = USER) => {
    const pending = { evict: () => gone.push(name) };
    return { pending, stays: places.take(pending, who) };
  };
  return { places, gone, come };
}

it("who was not let in makes room for who comes, the longest waiting first; clients do not", () => {
  const { places, gone, come } = visited(3);
  const { pending } = come("a");
  const client = {};
  places.establish(pending, client);
  for (const name of ["b", "c", "d", "e"]) expect(come(name).stays).toBe(true);
  expect(gone).toEqual(["b", "c"]);
  places.leave(client);
  expect(come("f").stays).toBe(true);
  expect(gone).toEqual(["b", "c"]);
});

it("who needs more places keeps them as a client, and gives them all back", () => {
  const { places, come } = visited(8);
  const { pending } = come("a");
  expect(places.takeMore(pending, 6, USER)).toBe(true);
  const client = {};
  places.establish(pending, client);
  const next = come("b");
  expect([next.stays, places.takeMore(next.pending, 1, USER)]).toEqual([true, false]);
  expect(places.takeMore(next.pending, 1, ROOT)).toBe(true);
  places.leave(client);
  expect(places.takeMore(next.pending, 6, USER)).toBe(true);
  expect(places.takeMore(next.pending, 1, USER)).toBe(false);
});

it("when clients have all places, root's tools still get in, and others when a client goes", () => {
  const { places, come } = visited(2);
  const clients = ["a", "b"].map((name) => {
    const client = { name };
    places.establish(come(name).pending, client);
    return client;
  });
  expect([come("c").stays, come("c", null).stays]).toEqual([false, false]);
  for (let i = 0; i < 64; i++) {
    const { pending, stays } = come("tool", ROOT);
    expect(stays).toBe(true);
    places.establish(pending, {});
  }
  expect(come("tool", ROOT).stays).toBe(false);
  places.leave(clients[0]!);
  expect(come("tool", ROOT).stays).toBe(true);
});
