import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { packageModule } from "@corosync/daemon/internal/package-module";
import { shellPath } from "@corosync/support";

const CREATE = "To make a service's project, run: npm run create-service -- NEW_FOLDER";

/** Returns why a daemon would find no module at this absolute path, and what to do, or null if it would find one. */
export function servicePathFault(path: string): string | null {
  if (!existsSync(path)) return `${path} does not exist.`;
  if (statSync(path).isDirectory() && !existsSync(join(path, "package.json")))
    return `${path} is not a service's project, because it has no package.json. Name the project's folder, or the service's module.\n${CREATE}`;
  try {
    packageModule(path);
    return null;
  } catch (error) {
    const build = `If it is a service's project, build it with: npm run build --prefix ${shellPath(path)}`;
    return `${path} has no main module that could export a service: ${(error as Error).message}\n${build}\n${CREATE}`;
  }
}
