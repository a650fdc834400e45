import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ClosurePackage, packageClosure } from "./package-closure.ts";

const TOOL = "corosync-service";
/** The third-party packages of which the tool's bundle has code. */
const BUNDLED = ["@commander-js/extra-typings", "commander", "devalue", "valibot"];

/**
 * Copies the bundle of corosync-service into the `bin` folder of a package that is being laid out. A program with
 * embedded nodes needs the tool to operate its services, but its package cannot depend on `@corosync/tools`, which is
 * in a higher layer and would bring the exporter and its page.
 *
 * @returns the entry for the manifest's `bin`, and the packages whose licences must go with the copy
 */
export function addServiceTool(
  root: string,
  target: string,
): { readonly bin: Record<string, string>; readonly packages: readonly ClosurePackage[] } {
  const programs = join(root, "apps/tools/programs");
  for (const file of readdirSync(programs).filter((name) => name.startsWith(`${TOOL}.`))) {
    const code = readFileSync(join(programs, file), "utf8");
    writeFileSync(join(target, "bin", file), `#!/usr/bin/env node\n${code}`, { mode: 0o755 });
  }
  const packages = packageClosure(root, ["@corosync/tools"]).filter(({ manifest }) =>
    BUNDLED.includes(manifest.name),
  );
  return { bin: { [TOOL]: `./bin/${TOOL}.cjs` }, packages };
}
