import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ARCHITECTURES } from "./architectures.ts";
import { copyrightText } from "./copyright.ts";
import { NODE_VERSION } from "./node-runtime.ts";
import {
  LOGROTATE_RULE,
  layOutSystemFiles,
  MAINTAINER,
  normalizeModes,
  PACKAGE_NAME,
  type SystemPackageOptions,
  stageFile,
  template,
  XZ_LEVEL,
} from "./system-files.ts";

/**
 * Builds an RPM package with `rpmbuild`.
 * @param work a folder for its files, which must not exist
 * @returns the path of the .rpm
 * @throws when rpmbuild is missing or fails
 */
export function buildRpmPackage(options: SystemPackageOptions, work: string): string {
  const { root, npmPackage, koffi, destination, epoch, compress } = options;
  const stage = join(work, "stage");
  layOutSystemFiles(options, stage, "usr/lib/systemd/system");
  // pcs writes files that log there.
  mkdirSync(join(stage, "var/log/cluster"));
  stageFile(stage, LOGROTATE_RULE, template("rpm/corosync.logrotate"));
  // If no package owned this file, rpm would rename an edited one when it erases the distribution's corosync.
  stageFile(stage, "etc/sysconfig/corosync", template("rpm/corosync.sysconfig"));
  stageFile(stage, "etc/corosync/corosync.conf.example", template("deployment/corosync.conf.example"));
  const packages = [...npmPackage.packages, ...koffi];
  const copyright = copyrightText(root, packages);
  stageFile(stage, `usr/share/licenses/${PACKAGE_NAME}/COPYRIGHT`, copyright);
  normalizeModes(stage);
  const spec = join(work, `${PACKAGE_NAME}.spec`);
  const [weekday, day, month, year] = new Date(epoch * 1000).toUTCString().split(/,? /);
  const values = {
    NAME: PACKAGE_NAME,
    // A hyphen is not allowed in a version, and a tilde sorts a prerelease before its release.
    VERSION: npmPackage.version.replaceAll("-", "~"),
    LICENCES: [...new Set(packages.flatMap(({ manifest }) => manifest.license ?? []))].sort().join(" AND "),
    MAINTAINER,
    NODE: NODE_VERSION,
    DATE: `${weekday} ${month} ${day} ${year}`,
  };
  writeFileSync(spec, template("rpm/package.spec", values));
  const macros = {
    _topdir: work,
    _rpmdir: join(work, "out"),
    _build_name_fmt: "%%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm",
    _binary_payload: compress ? `w${XZ_LEVEL}.xzdio` : "w0.ufdio",
    stage,
  };
  const defines = Object.entries(macros).flatMap(([name, value]) => ["--define", `${name} ${value}`]);
  const target = `${ARCHITECTURES[options.architecture].rpm}-linux`;
  execFileSync("rpmbuild", ["-bb", "--quiet", "--target", target, ...defines, spec], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(epoch) },
    stdio: ["ignore", "ignore", "inherit"],
  });
  const [name] = readdirSync(macros._rpmdir);
  const file = join(destination, name!);
  copyFileSync(join(macros._rpmdir, name!), file);
  return file;
}
