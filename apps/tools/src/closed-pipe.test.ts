import { LabProcess } from "@corosync/lab-process";
import { expect, it } from "vitest";

it("exits silently when its output pipe is closed", { tags: "slow" }, async () => {
  const source = new URL("./closed-pipe.ts", import.meta.url);
  // Use the function's compiled source, because the child process cannot read TypeScript.
  const { endWithClosedPipe } = (await import(source.href)) as typeof import("./closed-pipe.ts");
  const program = `const PIPE_EXIT_CODE = 141; ${endWithClosedPipe}
    endWithClosedPipe();
    setInterval(() => process.stdout.write("line\\n".repeat(10_000)), 1);`;
  const writer = new LabProcess([process.execPath, "--eval", program]);
  await writer.waitForLog(/^line$/);
  writer.child.stdout!.destroy();
  expect([(await writer.exited).code, writer.errors.text]).toEqual([141, ""]);
});
