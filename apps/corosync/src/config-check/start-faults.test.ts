import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkFile } from "@corosync/config";
import { afterAll, describe, expect, it } from "vitest";
import { startFaults } from "./start-faults.ts";

const folder = mkdtempSync(join(tmpdir(), "corosync-start-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** Returns the severity, line and text of the findings for a file with, by default, three nodes. */
async function findingsOf(quorum: string, totem = "", nodes = 3): Promise<string[]> {
  const path = join(folder, "corosync.conf");
  const list = Array.from(
    { length: nodes },
    (_, i) => `node {\nnodeid: ${i + 1}\nring0_addr: 127.0.0.${i + 1}\n}`,
  );
  const provider = quorum === "" ? "" : `quorum {\nprovider: corosync_votequorum\n${quorum}\n}\n`;
  const sections = `totem {\nversion: 2\ntransport: udpu\n${totem}}\nnodelist {\n${list.join("\n")}\n}\n`;
  writeFileSync(path, `${provider}${sections}`, { mode: 0o600 });
  const found = await checkFile(path, { defaultStateDirectory: folder, hostRoot: folder, startFaults });
  return found.map(({ severity, line, text }) => `${severity} ${line}: ${text}`);
}

const DEVICE = "device {\nmodel: net\n";

describe("startFaults", () => {
  it.each([
    [`two_node: 1\n${DEVICE}votes: 1\n}`, 2, 3, "two_node cannot be combined with quorum.device"],
    [
      "auto_tie_breaker: 1\nlast_man_standing: 1",
      3,
      3,
      "with an odd number of votes, auto_tie_breaker and last_man_standing need wait_for_all",
    ],
    [`last_man_standing: 1\n${DEVICE}}`, 3, 3, "last_man_standing cannot be combined with quorum.device"],
    [`allow_downscale: 1\n${DEVICE}}`, 3, 3, "allow_downscale cannot be combined with quorum.device"],
    [
      `expected_votes: 3\n${DEVICE}}`,
      3,
      3,
      "quorum.device.votes is missing, and has no default with quorum.expected_votes",
    ],
  ])("finds what votequorum refuses: %j", async (quorum, nodes, line, reason) => {
    const findings = await findingsOf(quorum, "", nodes);
    expect(findings.filter((one) => !one.startsWith("note"))).toEqual([
      `error ${line}: configuration error: ${reason}`,
    ]);
  });

  it("points at the key that is at fault, not at one whose name is in the message", async () => {
    expect(await findingsOf(`votes: 1\nexpected_votes: 3\n${DEVICE}}`)).toContainEqual(
      expect.stringMatching(/^error 4: .* quorum.device.votes is missing/),
    );
  });

  it("reports settings that votequorum accepts but disables", async () => {
    const found = await findingsOf("auto_tie_breaker: 1");
    expect(found).toEqual([
      expect.stringMatching(/^warning 3: auto_tie_breaker is ignored: .* needs wait_for_all/),
    ]);
  });

  it("says that C nodes cannot join an encrypted ring", async () => {
    expect(await findingsOf("", `crypto_hash: sha256\nkey: ${"0123456789abcdef".repeat(8)}\n`)).toEqual([
      "note 4: C Corosync nodes cannot join a ring that is encrypted with transport udpu",
    ]);
  });

  it("reports nothing for a typical file", async () => {
    expect(await findingsOf("two_node: 1", "", 2)).toEqual([]);
  });
});
