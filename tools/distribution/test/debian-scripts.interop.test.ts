import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { PROGRAM_FOLDER, stageFile, template } from "../src/system-files.ts";

/** Makes a root folder in which the administrator has diverted a file, and has put another file in its place. */
function systemWithDiverted(path: string) {
  const root = mkdtempSync(join(tmpdir(), "diversion-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "usr/lib/systemd/system"), { recursive: true });
  symlinkSync("usr/lib", join(root, "lib"));
  stageFile(root, "var/lib/dpkg/status", "");
  stageFile(root, `${PROGRAM_FOLDER}/corosync.service`, "packaged");
  stageFile(root, path, "local");
  const env = { ...process.env, DPKG_ROOT: root, DPKG_ADMINDIR: join(root, "var/lib/dpkg") };
  execFileSync("dpkg-divert", ["--local", "--no-rename", "--add", path], { env });
  return {
    run: (script: string, action: string) =>
      execFileSync("sh", ["-c", template(`debian/${script}`), script, action], { env }),
    read: (file: string) => (existsSync(join(root, file)) ? readFileSync(join(root, file), "utf8") : null),
  };
}

it.each(["/lib", "/usr/lib"])("the Debian package follows a diversion of its unit in %s", (folder) => {
  const unit = `${folder}/systemd/system/corosync.service`;
  const { run, read } = systemWithDiverted(unit);
  run("postinst", "configure");
  expect([read(unit), read(`${unit}.distrib`)]).toEqual(["local", "packaged"]);
  run("prerm", "remove");
  expect([read(unit), read(`${unit}.distrib`)]).toEqual(["local", null]);
});

it("the Debian package can be installed and purged without harm to a diverted corosync.conf", () => {
  const { run, read } = systemWithDiverted("/etc/corosync/corosync.conf");
  run("postinst", "configure");
  run("prerm", "remove");
  run("postrm", "purge");
  expect(read("/etc/corosync/corosync.conf")).toBe("local");
});
