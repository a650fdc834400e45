import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { exitsHeader } from "@corosync/cmap/internal";
import { expect, it, onTestFinished, vi } from "vitest";
import { gatherEvidence } from "../src/doctor/gather-evidence.ts";

it.each([
  { address: "127.0.0.1", exits: 1 },
  { address: "192.0.2.2", exits: 0 },
])("without a daemon, uses $exits of the exits that were written at $address", async ({ address, exits }) => {
  const directory = mkdtempSync(join(tmpdir(), "doctor-"));
  vi.stubEnv("COROSYNC_SOCKET_DIR", directory);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(directory, { recursive: true });
  });
  const path = join(directory, "corosync.conf");
  const node = `node {\nnodeid: 1\nname: ${hostname()}\nring0_addr: 127.0.0.1\n}`;
  writeFileSync(
    path,
    `totem {\nversion: 2\n}\nsystem {\nstate_dir: ${directory}\n}\nnodelist {\n${node}\n}\n`,
  );
  const header = exitsHeader({ nodeId: 2, name: "original", address });
  writeFileSync(join(directory, "last_exits"), `${header}\n2027-01-02T03:12:07.000Z running as process 9\n`);

  const { daemon, file } = await gatherEvidence(path, 0, () => undefined);
  expect(daemon).toMatchObject({ state: "absent", exits: { length: exits } });
  expect(file?.nodelist?.nodes).toEqual([{ nodeId: 1, name: hostname(), address: "127.0.0.1" }]);
});
