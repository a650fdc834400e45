import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { NODE_VERSION, nodeDigest } from "./node-runtime.ts";
import { packageClosure, readManifest } from "./package-closure.ts";

/**
 * A software bill of materials in CycloneDX 1.6: the published packages, all that they need at run time, and the Node
 * that the system packages carry. `npm sbom --omit dev` would leave out a package, such as pino, that one workspace
 * needs at run time and another for its tests.
 *
 * @param root the root folder of the workspace
 */
export function billOfMaterials(root: string) {
  const libraries = readdirSync(join(root, "packages"))
    .map((name) => join(root, "packages", name))
    .filter((folder) => existsSync(join(folder, "package.json")))
    .map((folder) => readManifest(folder).name);
  const packages = packageClosure(root, ["@corosync/daemon", "@corosync/tools", ...libraries], true);
  const components = packages.map(({ manifest: { name, version, license } }) => ({
    type: "library",
    name,
    version,
    purl: `pkg:npm/${name.replace("@", "%40")}@${version}`,
    ...(license !== undefined && { licenses: [{ expression: license }] }),
  }));
  const node = {
    type: "platform",
    name: "node",
    version: NODE_VERSION,
    cpe: `cpe:2.3:a:nodejs:node.js:${NODE_VERSION}:*:*:*:*:*:*:*`,
    hashes: [{ alg: "SHA-256", content: nodeDigest() }],
    licenses: [{ expression: "MIT" }],
  };
  return {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: {
      component: { type: "application", name: "corosync", version: packages[0]!.manifest.version },
    },
    components: [...components, node],
  };
}
