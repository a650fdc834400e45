import { lookup } from "node:dns/promises";
import { afterEach, expect, it, vi } from "vitest";
import { endNameLookups, lookUpName } from "./name-lookup.ts";

afterEach(async () => {
  vi.unstubAllEnvs();
  await endNameLookups();
});

const local = async () => (await lookup("localhost", { all: true })).map(({ address }) => address);

it("gives each of several lookups the resolver's answer", async () => {
  expect(await Promise.all(["localhost", "127.0.0.7", "no\0name"].map(lookUpName))).toEqual([
    await local(),
    ["127.0.0.7"],
    [],
  ]);
});

it("answers pending lookups with no address at the end, and starts again afterwards", async () => {
  const pending = lookUpName("localhost");
  await endNameLookups();
  expect([await pending, await lookUpName("localhost")]).toEqual([[], await local()]);
});

it("still resolves names if no child process can be started", async () => {
  vi.stubEnv("TOO_LONG", "x".repeat(4 * 1024 * 1024));
  expect(await lookUpName("localhost")).toEqual(await local());
});

it("does not start a single executable application again", async () => {
  using _ = vi.spyOn(process.getBuiltinModule("node:sea"), "isSea").mockReturnValue(true);
  using spawn = vi.spyOn(process.getBuiltinModule("node:child_process"), "spawn");
  expect(await lookUpName("localhost")).toEqual(await local());
  expect(spawn).not.toHaveBeenCalled();
});
