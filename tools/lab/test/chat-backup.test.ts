import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";

it("a backup of the chat that fails keeps the last good dump", () => {
  const cwd = mkdtempSync(join(tmpdir(), "chat-backup-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const page = readFileSync(join(import.meta.dirname, "../../../examples/chat/README.md"), "utf8");
  const [, script] = /```sh backup\n(.*?)```/s.exec(page)!;
  const backUp = (kubectl: string) =>
    spawnSync("sh", ["-c", `kubectl() { ${kubectl}; }\n${script}`], { cwd });
  backUp("echo whole");
  expect(backUp('echo part; test "$7" != accounts').status).toBe(1);
  expect(readFileSync(join(cwd, "accounts.dump"), "utf8")).toBe("whole\n");
});
