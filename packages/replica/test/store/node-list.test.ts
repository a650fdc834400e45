import { EventEmitter, on } from "node:events";
import type { Cluster } from "@corosync/client";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { followNodeList, ringAddress } from "../../src/store/node-list.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

async function following(keys: Record<string, unknown> = {}) {
  const engine = new EventEmitter();
  const [close, changed] = [vi.fn(), vi.fn()];
  const cmap = {
    entries: vi.fn(() => Object.entries(keys).map(([key, value]) => [key, { value }])),
    track: (_key: string, { prefix = false }) => ({
      batches: (options: { signal: AbortSignal }) => on(engine, prefix ? "change" : "never", options),
      close,
    }),
  };
  const ending = new AbortController();
  const list = await followNodeList({ cmap } as unknown as Cluster, ending.signal, changed);
  changed.mockClear();
  const set = (key: string, value: unknown) => {
    keys[key] = value;
    engine.emit("change");
  };
  return { cmap, list, set, changed, close, ending };
}

it("lists each node with its first address", async () => {
  const { list } = await following({
    "nodelist.node.0.nodeid": 1,
    "nodelist.node.0.ring1_addr": "192.0.2.1",
    "nodelist.node.1.nodeid": 2,
  });
  expect(list).toMatchObject({ voters: [1, 2], mayCreate: true });
  expect([...list.addresses.values()]).toEqual(["192.0.2.1", ""]);
});

it("reports a reload once, when it is complete", async () => {
  const { set, changed } = await following();
  for (const nodeId of [1, 2]) set(`nodelist.node.${nodeId}.nodeid`, nodeId);
  await vi.advanceTimersByTimeAsync(1000);
  expect(changed.mock.calls).toMatchObject([[{ voters: [1, 2] }]]);
});

it("ends its reading and its tracking with the signal", async () => {
  const { cmap, close, ending } = await following();
  ending.abort();
  await vi.advanceTimersByTimeAsync(0);
  expect(cmap.entries).toHaveBeenCalledWith("nodelist.", { signal: ending.signal });
  expect(close).toHaveBeenCalledOnce();
});

it("has no ring address for a member of which the engine says nothing", async () => {
  const cmap = { get: () => Promise.reject(new Error("no such key")) };
  expect(await ringAddress({ cmap } as unknown as Cluster, 1)).toBeUndefined();
});
