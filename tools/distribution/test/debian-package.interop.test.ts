import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { PACKAGE_NAME } from "../src/index.ts";
import { debianDependenciesOf, NODE_VERSION } from "../src/node-runtime.ts";
import { billOfMaterials } from "../src/sbom.ts";
import { normalizeModes, stageFile } from "../src/system-files.ts";
import { buildDistribution, root } from "./build-distribution.ts";
import { expectLintianAccepts } from "./lintian.ts";
import { undocumentedLosses } from "./replaced-files.ts";
import { unpackedProgram } from "./unpacked-program.ts";

const RUNTIME = `usr/lib/${PACKAGE_NAME}/runtime`;

let folder: string;
let file: string;
/** The root folder to install the package into. At first it holds only dpkg's database. */
let system: string;

const unitText = () => readFileSync(join(system, "lib/systemd/system/corosync.service"), "utf8");

/** Makes a root folder that holds only dpkg's database. */
function emptySystem(name: string): string {
  const path = join(folder, name);
  mkdirSync(join(path, "var/lib/dpkg/info"), { recursive: true });
  mkdirSync(join(path, "var/lib/dpkg/updates"));
  writeFileSync(join(path, "var/lib/dpkg/status"), "");
  return path;
}

/** Builds a package whose only files are those that `layOut` makes. */
function stubPackage(name: string, layOut: (stage: string) => void): string {
  const stage = mkdtempSync(join(folder, name));
  const fields = "Version: 1\nArchitecture: all\nMaintainer: nobody\nDescription: stub\n";
  stageFile(stage, "DEBIAN/control", `Package: ${name}\n${fields}`);
  layOut(stage);
  normalizeModes(stage);
  execFileSync("dpkg-deb", ["--build", stage]);
  return `${stage}.deb`;
}

function dpkg(target: string, ...args: string[]): void {
  // That root has no shell, so the scripts run outside it, with DPKG_ROOT set.
  const force = "--force-depends,script-chrootless";
  const result = spawnSync("dpkg", [`--root=${target}`, force, ...args], { encoding: "utf8" });
  if (result.status !== 0) throw new Error(`dpkg ${args.join(" ")}: ${result.stdout}${result.stderr}`);
}

/** Every file and folder of the package, as tar lists them. */
function contents(): string[] {
  const list = execFileSync("sh", ["-c", 'dpkg-deb --fsys-tarfile "$0" | tar -t', file], {
    encoding: "utf8",
  });
  return list.split("\n").filter((path) => path.length > "./".length);
}

beforeAll(async () => {
  const built = await buildDistribution(true);
  folder = built.folder;
  file = built.debianPackage!;
  system = emptySystem("system");
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe("the Debian package", () => {
  it("is built reproducibly", async () => {
    const again = await buildDistribution(true);
    try {
      expect(readFileSync(again.debianPackage!).equals(readFileSync(file))).toBe(true);
    } finally {
      rmSync(again.folder, { recursive: true, force: true });
    }
  });

  // Lintian takes four times as long with the runtime. debian-12.scenarios.ts checks the whole package.
  it("has no errors and no warnings by lintian, apart from its runtime", () => {
    const stage = join(folder, "without-runtime");
    execFileSync("dpkg-deb", ["--raw-extract", file, stage]);
    rmSync(join(stage, RUNTIME, "node"));
    execFileSync("dpkg-deb", ["--root-owner-group", "-Zgzip", "-z1", "--build", stage, `${stage}.deb`]);
    expectLintianAccepts(`${stage}.deb`);
  });

  it("installs into an empty system, with the modes of Corosync's files", () => {
    dpkg(system, "--install", file);
    for (const path of contents()) expect(lstatSync(join(system, path)), path).toBeDefined();
    for (const path of ["etc/corosync", "etc/corosync/uidgid.d", "var/lib/corosync", "var/log/corosync"])
      expect(statSync(join(system, path)).mode & 0o7777, path).toBe(0o755);
    expect(statSync(join(system, "etc/logrotate.d/corosync")).mode & 0o7777).toBe(0o644);
  });

  // "pvecm add" refuses a host that runs a daemon, and crm_report takes the first corosync.conf that it finds anywhere.
  it("installs no corosync.conf, and a unit that is skipped without one", () => {
    const files = readdirSync(system, { recursive: true, encoding: "utf8" });
    expect(files.filter((path) => path.endsWith("/corosync.conf"))).toEqual([]);
    expect(unitText()).toContain("\nConditionPathExists=/etc/corosync/corosync.conf\n");
  });

  // The .rpm has the same programs and unit. Under Red Hat's policy, the daemon starts only in the domain cluster_t.
  // A link into /usr/lib has the wrong label for entering it, and NoNewPrivileges forbids the transition.
  it("lets the unit's programs enter their SELinux domain", () => {
    for (const name of ["corosync", "corosync-cfgtool"])
      expect(lstatSync(join(system, "usr/sbin", name)).isFile(), name).toBe(true);
    expect(unitText()).not.toMatch(/^NoNewPrivileges=/m);
  });

  it("carries Node with its licence, and depends on none", () => {
    expect(readFileSync(join(system, RUNTIME, "LICENSE"), "utf8")).toMatch(/^Node\.js is licensed/);
    expect(execFileSync("dpkg-deb", ["--field", file, "Depends"], { encoding: "utf8" })).not.toContain(
      "node",
    );
    for (const name of readdirSync(join(system, "usr/sbin")))
      expect(unpackedProgram(system, `usr/sbin/${name}`)[0], name).toBe(join(system, RUNTIME, "node"));
  });

  it("carries the pinned LTS release, which the bill of materials names, whichever Node builds it", () => {
    const node = join(system, RUNTIME, "node");
    const report = "JSON.stringify([process.versions.node, typeof process.release.lts])";
    expect(JSON.parse(execFileSync(node, ["-p", report], { encoding: "utf8" }))).toEqual([
      NODE_VERSION,
      "string",
    ]);
    expect(billOfMaterials(root).components.find(({ name }) => name === "node")).toMatchObject({
      version: NODE_VERSION,
      hashes: [{ content: createHash("sha256").update(readFileSync(node)).digest("hex") }],
    });
  });

  it("carries SECURITY.md, and a bill of materials with the OpenSSL of its Node", () => {
    const read = (name: string) => readFileSync(join(system, "usr/share/doc", PACKAGE_NAME, name), "utf8");
    const version =
      `${execFileSync(join(system, RUNTIME, "node"), ["-p", "process.versions.openssl"])}`.trim();
    expect(JSON.parse(read("sbom.cdx.json")).components).toContainEqual(
      expect.objectContaining({ name: "openssl", version }),
    );
    expect(read("SECURITY.md")).toContain("Reporting a vulnerability");
  });

  it("is not made with a runtime that needs the libraries of this distribution", () => {
    expect(() => debianDependenciesOf("/usr/bin/dpkg-deb")).toThrow(
      /needs lib\S+, which other hosts may lack/,
    );
  });

  it("has programs that run from where they are installed", () => {
    const run = (name: string, ...args: string[]) => {
      const [program, ...first] = unpackedProgram(system, `usr/sbin/${name}`);
      return execFileSync(program!, [...first, ...args], { encoding: "utf8" });
    };
    expect(run("corosync", "-v")).toMatch(/^Corosync Cluster Engine, version/);
    const key = join(folder, "key");
    run("corosync-keygen", "-k", key);
    expect(statSync(key).size).toBe(256);
  });

  it("has koffi for the daemon, which imports it, and for the tools, which require it", () => {
    const load = 'require("koffi").load(null); import("koffi").then((koffi) => koffi.default.load(null))';
    const cwd = join(system, "usr/lib", PACKAGE_NAME);
    const { stderr, status } = spawnSync(join(system, RUNTIME, "node"), ["-e", load], {
      cwd,
      encoding: "utf8",
    });
    expect([stderr, status]).toEqual(["", 0]);
  });

  it("installs another package with npm as a service, without fetching its own", () => {
    const unpacked = join(folder, "unpacked");
    execFileSync("dpkg-deb", ["-x", file, unpacked]);
    const programs = join(unpacked, "usr/lib", PACKAGE_NAME);
    const other = join(folder, "other");
    mkdirSync(other);
    writeFileSync(join(other, "package.json"), '{ "name": "other", "version": "1.0.0" }');
    const offline = ["--offline", "--no-audit", "--cache", join(folder, "npm-cache")];
    const args = ["install", "--prefix", programs, "--no-save", ...offline, other];
    const { status, stderr } = spawnSync("npm", args, { encoding: "utf8" });
    expect([stderr, status]).toEqual(["", 0]);
    expect(existsSync(join(programs, "node_modules/other/package.json"))).toBe(true);
    expect(existsSync(join(programs, "node_modules/koffi/package.json"))).toBe(true);
  });

  it("has manual pages that man formats without warnings", () => {
    for (const section of [5, 8]) {
      const pages = join(system, `usr/share/man/man${section}`);
      for (const page of readdirSync(pages)) {
        const result = spawnSync("man", ["--warnings", "-E", "UTF-8", "-l", join(pages, page)], {
          encoding: "utf8",
          env: { ...process.env, MANROFFSEQ: "", MANWIDTH: "80", LC_ALL: "C.UTF-8" },
        });
        expect(result.stderr, page).toBe("");
        expect(result.stdout, page).toContain("SEE ALSO");
      }
    }
  });

  it("has a unit that systemd understands, with hardening", () => {
    const unit = join(system, "lib/systemd/system/corosync.service");
    const verified = spawnSync("systemd-analyze", ["verify", "--man=no", "--recursive-errors=no", unit], {
      encoding: "utf8",
    });
    expect(verified.stderr).toBe("");
    expect(verified.status).toBe(0);
    // The score gives no credit for the ReadOnlyPaths that replace ProtectKernelTunables, and wants NoNewPrivileges.
    const security = spawnSync(
      "systemd-analyze",
      ["security", "--offline=true", "--threshold=59", "--no-pager", unit],
      { encoding: "utf8" },
    );
    expect(security.stdout).toMatch(/Overall exposure level for corosync\.service: \d/);
    expect(security.status, security.stdout.slice(-200)).toBe(0);
  });

  it("has a unit that can reload, and leaves /proc/sysrq-trigger writable for a recovery by reboot", () => {
    const unit = unitText();
    expect(unit).toMatch(/^ExecReload=\/usr\/sbin\/corosync-cfgtool -R$/m);
    expect(unit).not.toMatch(
      /^(ProtectKernelTunables|ProcSubset)=|^(ReadOnly|Inaccessible)Paths=.*\/proc(\s|\/sysrq)/m,
    );
  });

  it("recommends the compression libraries that Node lacks, so that apt keeps them", () => {
    const recommended = execFileSync("dpkg-deb", ["--field", file, "Recommends"], { encoding: "utf8" });
    for (const name of ["libbz2-1.0", "liblz4-1", "liblzma5", "liblzo2-2"])
      expect(recommended).toContain(name);
  });

  it("has a logrotate rule that asks for no executable memory, which logrotate.service would refuse", () => {
    const rule = readFileSync(join(system, "etc/logrotate.d/corosync"), "utf8");
    const script = /postrotate\n(.*)endscript/s
      .exec(rule)![1]!
      .replace(/\/usr\/sbin\/\S+/, (path) => unpackedProgram(system, path).join(" "));
    const { stderr } = spawnSync(
      "strace",
      ["-f", "-e", "trace=mmap,mprotect,pkey_mprotect,connect", "sh", "-c", script],
      {
        encoding: "utf8",
        env: { PATH: process.env["PATH"], COROSYNC_SOCKET_DIR: system },
      },
    );
    expect(stderr).toContain(`sun_path="${system}/cfg"`);
    expect(stderr.match(/mprotect\(.*PROT_EXEC.*|mmap\(.*PROT_WRITE\|PROT_EXEC.*/g)).toBeNull();
  });

  it("has a logrotate rule that logrotate accepts", () => {
    const work = mkdtempSync(join(tmpdir(), "logrotate-"));
    try {
      const rule = join(work, "rule");
      writeFileSync(rule, readFileSync(join(system, "etc/logrotate.d/corosync")), { mode: 0o644 });
      const { stderr, status } = spawnSync("logrotate", ["--debug", "--state", join(work, "state"), rule], {
        encoding: "utf8",
      });
      expect(stderr).not.toMatch(/^error:/m);
      expect(status).toBe(0);
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  });

  it("has every file of Debian's corosync, or the guide says that it is missing", () => {
    const replaced = execFileSync("dpkg", ["--listfiles", "corosync"], { encoding: "utf8" }).match(
      /^\/\w.*/gm,
    )!;
    const installed = readdirSync(system, { recursive: true, encoding: "utf8" }).map((path) => `/${path}`);
    expect(undocumentedLosses(replaced, installed)).toEqual([]);
  });

  it.each([
    [12, "lib"],
    [13, "usr/lib"],
  ])(
    "leaves the right unit when dpkg alone exchanges it with the corosync of Debian %i, in both directions",
    (release, lib) => {
      const host = emptySystem(`debian-${release}`);
      const mergedUsr = stubPackage("base-files", (stage) => {
        mkdirSync(join(stage, "usr/lib"), { recursive: true });
        symlinkSync("usr/lib", join(stage, "lib"));
      });
      const original = stubPackage("corosync", (stage) =>
        stageFile(stage, `${lib}/systemd/system/corosync.service`, "original"),
      );
      const unit = () => readFileSync(join(host, "usr/lib/systemd/system/corosync.service"), "utf8");
      dpkg(host, "--install", mergedUsr, original);
      dpkg(host, "--path-exclude=*/runtime/*", "--path-exclude=*/node_modules/*", "--install", file);
      expect(unit()).toBe(unitText());
      // dpkg replaces our package only if that is marked for removal, as it is after a refused "dpkg --remove".
      execFileSync("dpkg", [`--root=${host}`, "--set-selections"], { input: `${PACKAGE_NAME} deinstall\n` });
      dpkg(host, "--install", original);
      expect(unit()).toBe("original");
    },
  );

  it("leaves only its configuration when it is removed, and nothing when it is purged", () => {
    const left = (): string[] =>
      contents().filter((path) => !path.endsWith("/") && existsSync(join(system, path)));
    writeFileSync(join(system, "etc/corosync/corosync.conf"), "");
    writeFileSync(join(system, "etc/corosync/authkey"), "");
    writeFileSync(join(system, "var/lib/corosync/ringid_1"), "");
    dpkg(system, "--remove", PACKAGE_NAME);
    expect(left()).toEqual(["./etc/logrotate.d/corosync"]);
    expect(existsSync(join(system, "etc/corosync/corosync.conf"))).toBe(true);
    expect(existsSync(join(system, "var/lib/corosync/ringid_1"))).toBe(true);
    dpkg(system, "--purge", PACKAGE_NAME);
    const remains = readdirSync(system, { recursive: true, encoding: "utf8" }).filter((path) =>
      /corosync/.test(path),
    );
    expect(remains).toEqual([]);
  });
});
