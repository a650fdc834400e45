import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { ClosurePackage } from "./package-closure.ts";

/** Debian keeps common licences in one place, and packages must refer to them instead of repeating them. */
const APACHE_2 = "Licensed under the Apache License 2.0, see /usr/share/common-licenses/Apache-2.0.";

/**
 * The licence of this project, followed by the name and licence of each third-party package.
 *
 * @param onDebian names a licence that every Debian system has instead of repeating it
 */
export function copyrightText(root: string, packages: readonly ClosurePackage[], onDebian = false): string {
  const own = readFileSync(join(root, "LICENSE"), "utf8");
  const parts = packages
    .filter((member) => !member.own)
    .flatMap(({ folder, manifest }) =>
      readdirSync(folder)
        .filter((file) => /^licen[cs]e(\.md|\.txt)?$/i.test(file))
        .map((file) => {
          const text = readFileSync(join(folder, file), "utf8").trim();
          const isShared = onDebian && /^Apache License\s+Version 2\.0/.test(text);
          return `The package ${manifest.name}:\n\n${isShared ? APACHE_2 : text}\n`;
        }),
    );
  return [`Corosync in TypeScript:\n\n${own.trim()}\n`, ...parts].join(`\n${"-".repeat(60)}\n\n`);
}
