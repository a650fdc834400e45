import { ARCHITECTURES } from "./architectures.ts";
import { lockedKoffiBinary, NODE_DIGESTS, NODE_VERSION, OPENSSL_VERSION } from "./node-runtime.ts";
import { packageClosure, publishedFolders, readManifest } from "./package-closure.ts";

/**
 * A software bill of materials in CycloneDX 1.6: the published packages, all that they need at run time, and the Node
 * that the system packages carry, with its OpenSSL. `npm sbom --omit dev` would leave out a package,
 * such as pino, that one workspace needs at run time and another for its tests.
 *
 * @param root the root folder of the workspace
 */
export function billOfMaterials(root: string) {
  const names = publishedFolders(root).map((folder) => readManifest(folder).name);
  const installed = packageClosure(root, names, true).map(({ manifest }) => manifest);
  const otherBinaries = Object.keys(ARCHITECTURES)
    .filter((architecture) => architecture !== process.arch)
    .map((architecture) => lockedKoffiBinary(root, architecture));
  const components = [...installed, ...otherBinaries].map(({ name, version, license }) => ({
    type: "library",
    name,
    version,
    purl: `pkg:npm/${name.replace("@", "%40")}@${version}`,
    ...(license !== undefined && { licenses: [{ expression: license }] }),
  }));
  const nodes = Object.entries(NODE_DIGESTS).map(([architecture, digest]) => ({
    type: "platform",
    name: "node",
    version: NODE_VERSION,
    cpe: `cpe:2.3:a:nodejs:node.js:${NODE_VERSION}:*:*:*:*:*:${architecture}:*`,
    hashes: [{ alg: "SHA-256", content: digest }],
    licenses: [{ expression: "MIT" }],
  }));
  const openssl = {
    type: "library",
    name: "openssl",
    version: OPENSSL_VERSION,
    description: "linked into node",
    cpe: `cpe:2.3:a:openssl:openssl:${OPENSSL_VERSION}:*:*:*:*:*:*:*`,
    licenses: [{ expression: "Apache-2.0" }],
  };
  return {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: {
      component: { type: "application", name: "corosync", version: installed[0]!.version },
    },
    components: [...components, ...nodes, openssl],
  };
}
