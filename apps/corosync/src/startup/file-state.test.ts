import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadConfig } from "@corosync/config";
import { nodeMap } from "@corosync/executive/internal";
import { afterAll, expect, it } from "vitest";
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
  ["a removed port", "mcastport: 5405\n", "", ["totem.interface.0.mcastport"]],
  ["a link's priority", "priority: 2", "priority: 3", ["totem.interface.0.knet_link_priority"]],
  ["the key", "aaaa", "bbbb", ["totem.key"]],
  ["logging", "debug: off", "debug: on", ["logging.debug"]],
  ["the system section", "sched_rr: no", "sched_rr: yes", ["system.sched_rr"]],
  ["a resource", "timeout: 6", "timeout: 9", ["resources.watchdog_timeout"]],
])("reports what is not loaded after a change of %s", async (_title, from, to, notLoaded) => {
  const path = join(folder, "corosync.conf");
  writeFileSync(path, FILE);
  const { configuration } = await loadConfig(path, { defaultStateDirectory: folder });
  const map = nodeMap(configuration!.cmap);
  // The watchdog service writes the timeout that the device has granted.
  map.setNumber("resources.watchdog_timeout", "u32", 30);
  writeFileSync(path, FILE.replace(from, to));
  expect(await fileComparison(path, map)(configuration!, 0)).toMatchObject({ notLoaded, error: null });
});
