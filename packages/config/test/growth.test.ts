// The cost of each operation must grow no faster than the file. These tests count work, so they need no clock.
import { tmpdir } from "node:os";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { addNode, ConfigMap, checkFile, loadConfig, removeNode, setValue } from "../src/index.ts";
import { MainFileReader } from "../src/parser/main-file.ts";

const PATH = "/nonexistent/corosync.conf";
const HOST = { anyHost: true, defaultStateDirectory: tmpdir() };

function repeat(count: number, text: (number: number) => string): string {
  return Array.from({ length: count }, (_, index) => text(index + 1)).join("");
}

function cluster(nodes: number, hasIds = true): string {
  const node = (id: number) =>
    `node {\nname: n${id}\n${hasIds ? `nodeid: ${id}\n` : ""}ring0_addr: 127.0.${id >> 8}.${id & 255}\n}\n`;
  const quorum = `quorum {\nprovider: corosync_votequorum\nexpected_votes: ${nodes}\n}\n`;
  return `totem {\nversion: 2\ntransport: udpu\n}\nnodelist {\n${repeat(nodes, node)}}\n${quorum}`;
}

/** Returns how many lines with a key the parser reads during some work. */
async function keysParsed(work: () => unknown): Promise<number> {
  using item = vi.spyOn(MainFileReader.prototype, "item");
  await work();
  return item.mock.calls.length;
}

describe("the editor", () => {
  const text = cluster(16);

  it.each([
    ["setValue", 2, () => setValue(text, "quorum.device.net.host", "qnetd")],
    ["addNode", 5, () => addNode(text, { name: "new", addresses: ["127.1.0.1"] })],
    ["removeNode", 5, () => removeNode(text, "n16")],
  ])("%s parses the file %i times: once, and once for each change", async (_name, times, edit) => {
    const keys = text.split(":").length - 1;
    expect(Math.round((await keysParsed(edit)) / keys)).toBe(times);
  });

  it.each([
    ["totem.token", `totem {\n${repeat(200, (number) => `token: ${1000 + (number >> 1)}\n`)}}\n`],
    ["totem.interface.0.ttl", `totem {\ninterface {\n${"ttl: 1\n".repeat(200)}}\n}\n`],
  ])("removes all lines of the repeated key %s in one pass", async (key, repeated) => {
    expect(await keysParsed(() => expect(setValue(repeated, key, null)).not.toContain(":"))).toBe(200);
  });
});

it("checkFile stops reading at the hundredth error", async () => {
  const content = "Jan 05 12:00:00 corosync: something happened\n".repeat(5000);
  const parsed = await keysParsed(async () => expect(await checkFile(PATH, { content })).toHaveLength(100));
  // One pass collects the names of users, and one reports the errors.
  expect(parsed).toBe(200);
});

it.each([
  ["nodes without ids", (size: number) => cluster(size, false)],
  ["quorum keys", (size: number) => `${cluster(size)}quorum {\n${repeat(size, (id) => `key${id}: 1\n`)}}\n`],
])("evaluation visits each key a constant number of times, with many %s", async (_what, file) => {
  const { keys, keysUnder } = ConfigMap.prototype;
  const sorted = new WeakSet<readonly string[]>();
  let visits = 0;
  // A new result of `keys` means that the map has been sorted again.
  vi.spyOn(ConfigMap.prototype, "keys").mockImplementation(function (this: ConfigMap) {
    const all = keys.call(this);
    if (!sorted.has(all)) visits += all.length;
    sorted.add(all);
    return all;
  });
  vi.spyOn(ConfigMap.prototype, "keysUnder").mockImplementation(function (this: ConfigMap, prefix) {
    const found = keysUnder.call(this, prefix);
    visits += found.length;
    return found;
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const visitsAt = async (size: number) => {
    visits = 0;
    expect((await loadConfig(PATH, { ...HOST, content: file(size) })).error).toBeNull();
    return visits;
  };
  expect(await visitsAt(160)).toBeLessThan(12 * (await visitsAt(16)));
});
