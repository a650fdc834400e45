import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { ClusterPage } from "../src/cluster-page.ts";

it("advises the prompt's command, and not systemctl, when no node is running", async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "corosync-"));
  const page = new ClusterPage([join(folder.path, "1"), join(folder.path, "2")]);
  onTestFinished(() => page.close());
  const event = await (await fetch(`${await page.listen()}live`)).text();
  const { error } = JSON.parse(/^data: (.*)/m.exec(event)![1]!);
  expect(error).toContain('Type "start 1" at the prompt of "npm start".');
  expect(error).not.toContain("systemctl");
});
