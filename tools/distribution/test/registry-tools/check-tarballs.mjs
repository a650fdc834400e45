// For each path of a tarball on stdin, prints as one line of JSON what `publint --strict` and `attw --profile esm-only`
// would refuse. Those commands would load the TypeScript compiler anew for each package.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { checkPackage, createPackageFromTarballData } from "@arethetypeswrong/core";
import { publint } from "publint";

const COMMONJS_RESOLUTIONS = ["node10", "node16-cjs"];

for await (const path of createInterface({ input: process.stdin })) {
  const bytes = new Uint8Array(readFileSync(path));
  const { messages } = await publint({ pack: { tarball: bytes.buffer }, level: "warning" });
  const { problems = ["The package has no types."] } = await checkPackage(
    createPackageFromTarballData(bytes),
  );
  const inModules = problems.filter(({ resolutionKind }) => !COMMONJS_RESOLUTIONS.includes(resolutionKind));
  console.log(JSON.stringify([...messages, ...inModules]));
}
