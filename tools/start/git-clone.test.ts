import { lstatSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { isCloneOfNpm, removeGlobalLink } from "./git-clone.mjs";

it.each([
  ["/home/ada/.npm/_cacache/tmp/git-clonetQPYhw/", true],
  ["/home/ada/corosync/", false],
  ["/tmp/git-clone1/", false],
  ["/home/ada/.npm/_cacache/tmp/git-clonetQPYhw/vendor/corosync/", false],
])("the files of %s may be replaced: %s", (folder, expected) => {
  expect(isCloneOfNpm(folder)).toBe(expected);
});

it.each([
  ["clone", true],
  ["checkout", false],
])("a global link to the %s is replaced with a folder: %s", (target, expected) => {
  const prefix = mkdtempSync(join(tmpdir(), "global-link-"));
  onTestFinished(() => rmSync(prefix, { recursive: true }));
  for (const folder of ["clone", "checkout", "lib/node_modules"])
    mkdirSync(join(prefix, folder), { recursive: true });
  const link = join(prefix, "lib/node_modules/corosync");
  symlinkSync(join(prefix, target), link);
  removeGlobalLink(join(prefix, "clone"), { npm_config_global_prefix: prefix, npm_package_name: "corosync" });
  expect(lstatSync(link).isDirectory()).toBe(expected);
});
