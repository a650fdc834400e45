import { setImmediate as nextTurn } from "node:timers/promises";
import { Icmap } from "@corosync/icmap";
import { expect, it, onTestFinished, vi } from "vitest";
import { describeMount, StateDirectory } from "./state-directory.ts";

it("publishes the oldest of the writes that have taken more than a second", async () => {
  vi.useFakeTimers({ now: 5000 });
  onTestFinished(() => void vi.useRealTimers());
  const lines: string[] = [];
  const directory = new StateDirectory("/nonexistent", (_subsystem, _level, text) => lines.push(text));
  const map = new Icmap();
  directory.publishIn(map);
  const write = (path: string, ms: number) =>
    // biome-ignore lint/plugin: the timers are fake
    directory.watch(path, new Promise((done) => setTimeout(done, ms)));
  void Promise.all([write("fast", 900), write("first", 2000), write("second", 3000)]);
  const published: (string | undefined)[] = [];
  for (const ms of [950, 550, 1000, 1000]) {
    await vi.advanceTimersByTimeAsync(ms);
    published.push(map.string("runtime.state_dir.stalled_path"));
  }
  expect(published).toEqual([undefined, "first", "second", undefined]);
  expect([...map.keys("runtime.")]).toEqual([]);
  expect(lines).toHaveLength(4);
});

it("does not blame the disk for time in which the thread did not run", { tags: "slow" }, async () => {
  const lines: string[] = [];
  const directory = new StateDirectory("/nonexistent", (_subsystem, _level, text) => lines.push(text));
  // Like a write to a fast disk, this needs a few turns of the event loop.
  const write = async () => {
    await nextTurn();
    const neverNotified = new Int32Array(new SharedArrayBuffer(4));
    // biome-ignore lint/plugin: a blocked thread is the subject of the test
    Atomics.wait(neverNotified, 0, 0, 1100);
    for (let turn = 0; turn < 5; turn++) await nextTurn();
  };
  await directory.watch("file", write());
  expect(lines).toEqual([]);
});

it.each([
  ["/var/lib/my state/corosync", "nas:/cluster (nfs4, mounted on /var/lib/my state)"],
  ["/var/lib/my state", "nas:/cluster (nfs4, mounted on /var/lib/my state)"],
  ["/variable", "/dev/sda1 (ext4, mounted on /)"],
])("names the file system of %s", (path, description) => {
  const mounts = String.raw`/dev/sda1 / ext4 rw 0 0
/dev/sdb1 /var xfs rw 0 0
nas:/cluster /var/lib/my\040state nfs4 rw 0 0
`;
  expect(describeMount(mounts, path)).toBe(description);
});
