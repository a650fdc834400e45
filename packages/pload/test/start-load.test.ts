import { startLoad } from "@corosync/pload/internal";
import { expect, it } from "vitest";

it("starts nothing when the signal aborts before the last of its keys is set", async () => {
  const abort = new AbortController();
  const keys: string[] = [];
  const set = async (key: string, _type: string, _value: string | number, signal?: AbortSignal) => {
    signal?.throwIfAborted();
    keys.push(key);
    if (keys.length === 2) abort.abort(new Error("enough"));
  };
  const starting = startLoad({ set }, { count: 5, bytes: 300, signal: abort.signal });
  await expect(starting).rejects.toThrow("enough");
  expect(keys).toEqual(["pload.count", "pload.size"]);
});
