import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { root } from "./build-distribution.ts";

it("install-into leaves a pnpm workspace that installs again and runs", { timeout: 300_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), "pnpm-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const app = join(folder, "app");
  mkdirSync(app);
  writeFileSync(join(app, "package.json"), '{ "name": "app" }');
  writeFileSync(join(folder, "pnpm-workspace.yaml"), `packages: [app]\nstoreDir: ${folder}/store\n`);
  const env = { ...process.env, PATH: `${folder}/tool/node_modules/.bin:${process.env["PATH"]}` };
  const run = (program: string, ...args: string[]) =>
    execFileSync(program, args, { cwd: app, env, encoding: "utf8" });
  run("npm", "install", "--prefix", join(folder, "tool"), "pnpm@12.31.0");

  run("node", join(root, "tools/distribution/dist/install-into-main.js"), app, "@corosync/embedded");
  expect(existsSync(join(app, "package-lock.json"))).toBe(false);
  for (const each of [folder, app]) rmSync(join(each, "node_modules"), { recursive: true });
  run("pnpm", "install", "--frozen-lockfile");
  const program = `import { openCluster } from "@corosync/embedded";
    await (await openCluster({})).close();
    console.log("closed");`;
  expect(run("node", "--input-type=module", "-e", program)).toBe("closed\n");
});
