import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { processExists } from "@corosync/support/system";

const NAME = /^fuzz-ringid-([0-9]+)-/;

/**
 * Creates a temporary folder that is removed when the process exits. A fuzzer killed by a signal cannot clean up,
 * because it never leaves its loop, so this also removes the folders of dead processes.
 */
export function workFolder(): string {
  removeLeftFolders();
  const folder = mkdtempSync(join(tmpdir(), `fuzz-ringid-${process.pid}-`));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

function removeLeftFolders(): void {
  for (const name of readdirSync(tmpdir())) {
    const pid = NAME.exec(name)?.[1];
    if (pid === undefined || processExists(Number(pid))) continue;
    rmSync(join(tmpdir(), name), { recursive: true, force: true });
  }
}
