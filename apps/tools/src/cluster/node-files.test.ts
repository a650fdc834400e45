import { chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { NodeFiles } from "./node-files.ts";

it("makes every file that holds a key private, also the copies of those that it replaces", () => {
  const folder = mkdtempSync(join(tmpdir(), "node-files-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const files = new NodeFiles(folder);
  for (const file of [files.keyFile, files.configFile]) {
    writeFileSync(file, file === files.keyFile ? "old" : "totem {\nkey: old\n}\n");
    chmodSync(file, 0o644);
  }
  files.install("totem {\nkey: new\n}\n", new Uint8Array(128));
  const modes = [files.configFile, ...files.backups].map((file) => statSync(file).mode & 0o777);
  expect(modes).toEqual([0o600, 0o600, 0o600]);
});
