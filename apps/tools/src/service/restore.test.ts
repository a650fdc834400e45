import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { runService } from "./corosync-service.ts";

const RECORD = join(
  import.meta.dirname,
  "../../../../packages/embedded/test/directories/commits/f70de4bc/no-peers/1/service_notes_1",
);

// Standard input has no name, so the result also holds for a file such as NAME.snapshot.unused-ID.
it.each([
  ["snapshot", `${RECORD}.snapshot`],
  ["record", RECORD],
])("restore names a %s of format 3, and says how a node loads the state", async (kind, file) => {
  let stderr = "";
  const code = await runService(["restore", "notes"], {
    stdout: () => undefined,
    stderr: (text) => (stderr += text),
    waitFor: () => undefined,
    stdin: () => Readable.from([readFileSync(file)]),
    drained: async () => undefined,
    beginChange: () => undefined,
    isTerminal: () => false,
  });
  expect(code).toBe(1);
  expect(stderr).toContain(`the file is a ${kind} of format 3 from an earlier build`);
  expect(stderr).toMatch(/stop all nodes.* \.snapshot in place of \.journal.*corosync-service force notes/);
});
