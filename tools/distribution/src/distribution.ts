import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArchitecture } from "./architectures.ts";
import { buildDebianPackage } from "./debian-package.ts";
import { renderManPages } from "./man-page.ts";
import { koffiPackages, nodeRuntime } from "./node-runtime.ts";
import { addLibraries } from "./npm-libraries.ts";
import { layOutNpmPackage, type NpmPackage, packFolders } from "./npm-package.ts";
import { readManifest } from "./package-closure.ts";
import { buildRpmPackage } from "./rpm-package.ts";

export interface DistributionOptions {
  /** The root folder of the workspace, which must have been built. */
  readonly root: string;
  /** Folder for the finished files. */
  readonly out: string;
  /** The build time to record, in seconds since 1970. */
  readonly epoch: number;
  /** Whether to make the npm tarball. */
  readonly npm: boolean;
  /** Whether to make a Debian package, which needs `dpkg-deb`. */
  readonly debian: boolean;
  /** Whether to make an RPM package, which needs `rpmbuild`. */
  readonly rpm: boolean;
  /** The processor of these two, as in `process.arch`, which is the default. */
  readonly arch?: string;
  /** Whether to compress these two, which takes longer than all the rest because of the runtime. */
  readonly compress: boolean;
}

/** The paths of the finished packages. */
export interface Distribution {
  readonly tarball: string | null;
  readonly debianPackage: string | null;
  readonly rpmPackage: string | null;
}

/**
 * Builds the packages that administrators install. The .deb and the .rpm carry the pinned release of Node.
 * @throws if the workspace is not built or packing fails
 */
export async function makeDistribution(options: DistributionOptions): Promise<Distribution> {
  const { root, out, epoch, npm } = options;
  const work = mkdtempSync(join(tmpdir(), "distribution-"));
  try {
    const layout = await layOutWithManPages(root, work, epoch);
    // These come first, because they do not have the libraries.
    const systemPackages = makeSystemPackages(options, layout, work);
    if (!npm) return { tarball: null, ...systemPackages };
    await addLibraries(root, layout.npmPackage);
    return { tarball: packFolders([layout.npmPackage.folder], out)[0]!, ...systemPackages };
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

interface Layout {
  readonly npmPackage: NpmPackage;
  readonly manPages: readonly string[];
}

/** Lays out below `work` what all packages have in common. */
export async function layOutWithManPages(root: string, work: string, epoch: number): Promise<Layout> {
  const date = new Date(epoch * 1000).toISOString().slice(0, 10);
  const { version } = readManifest(join(root, "apps/corosync"));
  const manPages = renderManPages(root, join(work, "man"), version, date);
  return { npmPackage: await layOutNpmPackage(root, join(work, "npm"), manPages), manPages };
}

function makeSystemPackages(
  { root, out, epoch, debian, rpm, arch = process.arch, compress }: DistributionOptions,
  layout: Layout,
  work: string,
): Omit<Distribution, "tarball"> {
  if (!debian && !rpm) return { debianPackage: null, rpmPackage: null };
  const architecture = parseArchitecture(arch);
  const koffi = koffiPackages(root, architecture);
  const runtime = nodeRuntime(root, architecture);
  const options = { ...layout, root, architecture, koffi, runtime, destination: out, epoch, compress };
  return {
    debianPackage: debian ? buildDebianPackage(options, join(work, "deb")) : null,
    rpmPackage: rpm ? buildRpmPackage(options, join(work, "rpm")) : null,
  };
}
