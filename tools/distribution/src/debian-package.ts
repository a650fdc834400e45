import { execFileSync } from "node:child_process";
import { lstatSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { ARCHITECTURES } from "./architectures.ts";
import { copyrightText } from "./copyright.ts";
import { NODE_VERSION } from "./node-runtime.ts";
import {
  DOCUMENT_FOLDER,
  gzip,
  LOGROTATE_RULE,
  layOutSystemFiles,
  MAINTAINER,
  normalizeModes,
  PACKAGE_NAME,
  PROGRAM_FOLDER,
  RUNTIME,
  type SystemPackageOptions,
  stageFile,
  template,
  XZ_LEVEL,
} from "./system-files.ts";

/**
 * Builds a Debian package with `dpkg-deb`.
 * @param stage a folder for its files, which must not exist
 * @returns the path of the .deb
 * @throws when dpkg-deb is missing or fails
 */
export function buildDebianPackage(options: SystemPackageOptions, stage: string): string {
  const { npmPackage, destination, epoch, compress } = options;
  const architecture = ARCHITECTURES[options.architecture].debian;
  layOutSystemFiles(options, stage, "lib/systemd/system");
  // postinst copies this unit into place, and says why.
  renameSync(
    join(stage, "lib/systemd/system/corosync.service"),
    join(stage, PROGRAM_FOLDER, "corosync.service"),
  );
  stageFile(stage, LOGROTATE_RULE, template("deployment/corosync.logrotate"));
  // The package installs no corosync.conf: it would start a cluster on a host that has none, and Proxmox VE then refuses
  // to join another. The example has another name because crm_report takes the first corosync.conf that it finds.
  stageFile(
    stage,
    `${DOCUMENT_FOLDER}/examples/corosync.conf.example`,
    template("deployment/corosync.conf.example"),
  );
  stageFile(stage, `usr/share/lintian/overrides/${PACKAGE_NAME}`, template("debian/lintian-overrides"));
  layOutDocuments(options, stage);
  layOutControl(options, architecture, stage);
  normalizeModes(stage);
  const file = join(destination, `${PACKAGE_NAME}_${npmPackage.version}_${architecture}.deb`);
  const compression = compress ? ["-Zxz", `-z${XZ_LEVEL}`] : ["-Znone"];
  execFileSync("dpkg-deb", ["--root-owner-group", ...compression, "--build", stage, file], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(epoch) },
    stdio: ["ignore", "ignore", "inherit"],
  });
  return file;
}

function layOutDocuments({ root, npmPackage, koffi, epoch }: SystemPackageOptions, stage: string): void {
  const node = `The licences of Node.js and its libraries are in ${join("/", RUNTIME, "../LICENSE")}.`;
  const copyright = copyrightText(root, [...npmPackage.packages, ...koffi], true);
  stageFile(stage, `${DOCUMENT_FOLDER}/copyright`, `${node}\n\n${copyright}`);
  const date = new Date(epoch * 1000).toUTCString().replace("GMT", "+0000");
  const entry = `${PACKAGE_NAME} (${npmPackage.version}) unstable; urgency=medium\n\n  * See changelog.gz.\n\n -- ${MAINTAINER}  ${date}\n`;
  stageFile(stage, `${DOCUMENT_FOLDER}/changelog.Debian.gz`, gzip(Buffer.from(entry)));
}

function layOutControl(
  { npmPackage, runtime }: SystemPackageOptions,
  architecture: string,
  stage: string,
): void {
  const control = template("debian/control", {
    NAME: PACKAGE_NAME,
    VERSION: npmPackage.version,
    ARCHITECTURE: architecture,
    MAINTAINER,
    SIZE: String(Math.ceil(totalBytes(stage) / 1024)),
    LIBRARIES: runtime.debianDependencies.join(", "),
    NODE: NODE_VERSION,
  });
  stageFile(stage, "DEBIAN/control", control);
  for (const name of ["preinst", "postinst", "prerm", "postrm", "triggers"])
    stageFile(stage, `DEBIAN/${name}`, template(`debian/${name}`));
  stageFile(stage, "DEBIAN/conffiles", `/${LOGROTATE_RULE}\n`);
}

function totalBytes(folder: string): number {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((path) => lstatSync(join(folder, path)).size)
    .reduce((sum, size) => sum + size, 0);
}
