import dns from "node:dns/promises";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadConfig } from "@corosync/config";
import { NodeReload } from "@corosync/config/internal";
import { nodeMap } from "@corosync/executive/internal";
import { afterAll, expect, it, onTestFinished, vi } from "vitest";
import { fileComparison } from "./file-state.ts";

const folder = mkdtempSync(join(tmpdir(), "corosync-file-state-"));
afterAll(() => rmSync(folder, { recursive: true }));

const FILE = `totem {
version: 2
crypto_hash: sha256
key: ${"a".repeat(128)}
interface {
bindnetaddr: 127.0.0.0
mcastport: 5405
knet_link_priority: 2
}
}
logging {
debug: off
}
system {
sched_rr: no
}
resources {
watchdog_timeout: 6
}
uidgid {
uid: 7
}
nodelist {
node {
nodeid: 1
ring0_addr: 127.0.0.1
}
}
`;

it.each([
  ["nothing", "", "", []],
  ["the port", "5405", "5500", ["totem.interface.0.mcastport"]],
  ["a removed default", "mcastport: 5405\n", "", []],
  ["a removed setting", "sched_rr: no\n", "", ["system.sched_rr"]],
  ["a link's priority", "priority: 2", "priority: 3", ["totem.interface.0.knet_link_priority"]],
  ["the key", "aaaa", "bbbb", ["totem.key"]],
  ["the source of the key", "key:", "keyfile: /etc/corosync/authkey\nkey:", ["totem.keyfile"]],
  ["logging", "debug: off", "debug: on", ["logging.debug"]],
  ["the system section", "sched_rr: no", "sched_rr: yes", ["system.sched_rr"]],
  ["a resource", "timeout: 6", "timeout: 9", ["resources.watchdog_timeout"]],
])("reports what is not loaded after a change of %s", async (_title, from, to, notLoaded) => {
  expect(await compared(from, to)).toMatchObject({ notLoaded, error: null });
});

it("reports what a reload would leave for a restart, or why it would fail", async () => {
  expect((await compared("5405", "5500")).restartKeys).toEqual(["totem.interface.0.mcastport"]);
  expect((await compared("nodeid: 1", "nodeid: 2")).refusal?.error).toContain("from 1 to 2");
});

it("reports a file that a reload accepts, but a start does not", async () => {
  expect((await compared("version: 2", "version: 3")).error).toContain("version");
});

it("compares the file while the name service does not answer, and plans again once it does", async () => {
  const compare = await comparison("node {", "node {\nnodeid: 2\nring0_addr: beta.example\n}\nnode {");
  const answer = Promise.withResolvers<never>();
  const lookup = vi.spyOn(dns, "lookup").mockReturnValue(answer.promise);
  syncBuiltinESMExports();
  onTestFinished(() => {
    lookup.mockRestore();
    syncBuiltinESMExports();
  });
  for (const status of [await compare(), await compare()]) {
    expect(status.notLoaded).toContain("nodelist.node.0.ring0_addr");
    expect([status.error, status.restartKeys, status.refusal]).toEqual([null, undefined, undefined]);
  }
  expect(lookup).toHaveBeenCalledTimes(1);
  answer.reject(new Error("EAI_AGAIN"));
  expect((await compare()).restartKeys).toEqual([]);
});

async function compared(from: string, to: string) {
  return (await comparison(from, to))();
}

async function comparison(from: string, to: string) {
  const path = join(folder, "corosync.conf");
  writeFileSync(path, FILE);
  const { configuration } = await loadConfig(path, { defaultStateDirectory: folder });
  const map = nodeMap(configuration!.cmap);
  // The watchdog service writes the timeout that the device has granted.
  map.setNumber("resources.watchdog_timeout", "u32", 30);
  writeFileSync(path, FILE.replace(from, to));
  const reload = new NodeReload(map, configuration!, {
    prepare: () => expect.unreachable(),
    log: () => undefined,
  });
  const loaded = { running: configuration!, restartKeys: [], preview: reload.preview.bind(reload) };
  const compare = fileComparison(path, map);
  return () => compare(loaded, 0);
}
