import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildDebianPackage } from "./debian-package.ts";
import { renderManPages } from "./man-page.ts";
import { layOutNpmPackage, packFolders } from "./npm-package.ts";
import { readManifest } from "./package-closure.ts";

export interface DistributionOptions {
  /** The root folder of the workspace, which must have been built. */
  readonly root: string;
  /** Folder for the finished files. */
  readonly out: string;
  /** The build time to record, in seconds since 1970. */
  readonly epoch: number;
  /** Whether to make a Debian package too, which needs `dpkg-deb`. */
  readonly debian: boolean;
}

/** The paths of the finished packages. */
export interface Distribution {
  readonly tarball: string;
  readonly debianPackage: string | null;
}

/** Builds the packages that administrators install. Throws if the workspace is not built or packing fails. */
export async function makeDistribution({
  root,
  out,
  epoch,
  debian,
}: DistributionOptions): Promise<Distribution> {
  const work = mkdtempSync(join(tmpdir(), "distribution-"));
  try {
    const date = new Date(epoch * 1000).toISOString().slice(0, 10);
    const { version } = readManifest(join(root, "apps/corosync"));
    const manPages = renderManPages(root, join(work, "man"), version, date);
    const npmPackage = await layOutNpmPackage(root, join(work, "npm"), manPages);
    const [tarball] = packFolders([npmPackage.folder], out);
    return {
      tarball: tarball!,
      debianPackage: debian
        ? buildDebianPackage({
            root,
            npmPackage,
            manPages,
            stage: join(work, "deb"),
            destination: out,
            epoch,
          })
        : null,
    };
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
