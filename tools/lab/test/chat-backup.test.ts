import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";

it("a backup of the chat is private, and one that fails keeps the last good dump", () => {
  const cwd = mkdtempSync(join(tmpdir(), "chat-backup-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const page = readFileSync(join(import.meta.dirname, "../../../examples/chat/README.md"), "utf8");
  const [, script] = /```sh backup\n(.*?)```/s.exec(page)!;
  const backUp = (kubectl: string) =>
    spawnSync("sh", ["-c", `umask 022; kubectl() { ${kubectl}; }\n${script}`], { cwd });
  backUp("echo whole");
  expect(statSync(join(cwd, "accounts.dump")).mode & 0o777).toBe(0o600);
  expect(backUp('echo part; test "$7" != accounts').status).toBe(1);
  expect(readFileSync(join(cwd, "accounts.dump"), "utf8")).toBe("whole\n");
});
