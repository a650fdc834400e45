import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArchitecture } from "./architectures.ts";
import { buildDebianPackage } from "./debian-package.ts";
import { renderManPages } from "./man-page.ts";
import { koffiPackages, nodeRuntime } from "./node-runtime.ts";
import { layOutNpmPackage, packFolders } from "./npm-package.ts";
import { readManifest } from "./package-closure.ts";
import { buildRpmPackage } from "./rpm-package.ts";

export interface DistributionOptions {
  /** The root folder of the workspace, which must have been built. */
  readonly root: string;
  /** Folder for the finished files. */
  readonly out: string;
  /** The build time to record, in seconds since 1970. */
  readonly epoch: number;
  /** Whether to make a Debian package too, which needs `dpkg-deb`. */
  readonly debian: boolean;
  /** Whether to make an RPM package too, which needs `rpmbuild`. */
  readonly rpm: boolean;
  /** The processor of these two, as in `process.arch`, which is the default. */
  readonly arch?: string;
  /** Whether to compress these two, which takes longer than all the rest because of the runtime. */
  readonly compress: boolean;
}

/** The paths of the finished packages. */
export interface Distribution {
  readonly tarball: string;
  readonly debianPackage: string | null;
  readonly rpmPackage: string | null;
}

/**
 * Builds the packages that administrators install. The .deb and the .rpm carry the pinned release of Node.
 * @throws if the workspace is not built or packing fails
 */
export async function makeDistribution({
  root,
  out,
  epoch,
  debian,
  rpm,
  arch = process.arch,
  compress,
}: DistributionOptions): Promise<Distribution> {
  const work = mkdtempSync(join(tmpdir(), "distribution-"));
  try {
    const date = new Date(epoch * 1000).toISOString().slice(0, 10);
    const { version } = readManifest(join(root, "apps/corosync"));
    const manPages = renderManPages(root, join(work, "man"), version, date);
    const npmPackage = await layOutNpmPackage(root, join(work, "npm"), manPages);
    const [tarball] = packFolders([npmPackage.folder], out);
    if (!debian && !rpm) return { tarball: tarball!, debianPackage: null, rpmPackage: null };
    const architecture = parseArchitecture(arch);
    const koffi = koffiPackages(root, architecture);
    const runtime = nodeRuntime(root, architecture);
    const options = {
      root,
      npmPackage,
      architecture,
      koffi,
      runtime,
      manPages,
      destination: out,
      epoch,
      compress,
    };
    return {
      tarball: tarball!,
      debianPackage: debian ? buildDebianPackage(options, join(work, "deb")) : null,
      rpmPackage: rpm ? buildRpmPackage(options, join(work, "rpm")) : null,
    };
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
