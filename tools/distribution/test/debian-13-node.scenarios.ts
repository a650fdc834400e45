import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { debootstrap, LabProcess } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { root } from "./build-distribution.ts";

const CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt";
/** Debian's Node is linked with the system's libuv and OpenSSL, so it differs from the release with the same number. */
const PACKAGES = ["nodejs", "git", "ca-certificates"];
const ENTER = 'mount --rbind /dev "$0/dev"; mount -t proc proc "$0/proc"; exec chroot "$0" "$@"';

const system = mkdtempSync(join(tmpdir(), "debian-13-"));

/** Runs a script in the clone, with the programs of Debian 13 and this machine's way to npm's registry. */
async function expectSuccess(script: string): Promise<void> {
  const registry = execFileSync("npm", ["config", "get", "registry"], { encoding: "utf8" }).trim();
  const env = {
    PATH: "/usr/sbin:/usr/bin",
    HOME: "/root",
    NO_COLOR: "1",
    NODE_EXTRA_CA_CERTS: CERTIFICATES,
    npm_config_registry: registry,
  };
  const enter = ["unshare", "--mount", "sh", "-ec", ENTER, system];
  await using shell = new LabProcess([...enter, "sh", "-ec", `cd /clone; ${script}`], {
    env,
    mergeErrors: true,
  });
  expect(await shell.exited, shell.log.text.slice(-10_000)).toEqual({ code: 0, signal: null });
}

beforeAll(async () => {
  await debootstrap(system, "trixie", PACKAGES);
  execFileSync("git", ["clone", "--quiet", root, join(system, "clone")]);
  cpSync("/etc/hosts", join(system, "etc/hosts"));
  await expectSuccess("DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends npm");
  cpSync(CERTIFICATES, join(system, CERTIFICATES));
}, 1_800_000);

// This deletes a whole Debian system.
afterAll(() => rmSync(system, { recursive: true, force: true }), 300_000);

describe("a fresh clone, with Debian 13's nodejs and npm", { timeout: 3_600_000 }, () => {
  it("runs three nodes with npm start", () => expectSuccess("npm start </dev/null"));

  it("passes npm test", () => expectSuccess("npm test"));
});
