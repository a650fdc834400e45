import { LabProcess } from "@corosync/lab-process";
import { expect, it } from "vitest";

it("a tool exits silently when its output pipe is closed", { tags: "slow" }, async () => {
  const program = `import { toolStreams } from "${new URL("../dist/tool-streams.js", import.meta.url)}";
    const streams = toolStreams();
    setInterval(() => streams.stdout("line\\n".repeat(10_000)), 1);`;
  const writer = new LabProcess([process.execPath, "--eval", program]);
  await writer.waitForLog(/^line$/);
  writer.child.stdout!.destroy();
  expect([(await writer.exited).code, writer.errors.text]).toEqual([141, ""]);
});
