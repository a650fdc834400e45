import { existsSync, realpathSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";
import { savedText } from "@corosync/support";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { readBoundedSync } from "@corosync/support/system";

/** Where administrators install services. It is the folder of `npm install -g --prefix /usr/local`. */
const SERVICES_FOLDER = "/usr/local/lib/node_modules";

/**
 * Returns the file of a package's module. A name is that of a package in `folder`, or of one that is installed with
 * the daemon. An absolute path or `file:` URL names a module or the folder of a package.
 *
 * @throws Error with the reason
 */
export function packageModule(name: string, folder = SERVICES_FOLDER): string {
  if (name.startsWith("file:")) return fileOrFolder(fileURLToPath(name));
  if (isAbsolute(name)) return fileOrFolder(name);
  if (name.startsWith(".")) throw new Error("the path of a service module must be absolute");
  const installed = join(folder, name);
  if (existsSync(installed)) return fileOrFolder(installed);
  try {
    return createRequire(import.meta.url).resolve(name);
  } catch (cause) {
    throw new Error(
      `${installed} does not exist. Copy the package there with its node_modules, or give the package's absolute path as the name in the service section`,
      { cause },
    );
  }
}

function fileOrFolder(path: string): string {
  if (!statSync(path).isDirectory()) return path;
  const manifest = join(path, "package.json");
  const { name, exports } = JSON.parse(
    savedText(manifest, readBoundedSync(manifest, MAX_SMALL_FILE_BYTES)),
  ) as {
    readonly name?: unknown;
    readonly exports?: unknown;
  };
  // A package can refer to itself by name, which resolves through its `exports`.
  const wanted = exports !== undefined && typeof name === "string" ? name : path;
  return resolved(() => createRequire(manifest).resolve(wanted));
}

/** Keeps only the first line of a resolution error, because Node appends the require stack. */
function resolved(resolve: () => string): string {
  try {
    return resolve();
  } catch (error) {
    throw new Error(String(error instanceof Error ? error.message : error).split("\n")[0], { cause: error });
  }
}

/** Write permission for the group and for others. */
const OTHERS_WRITE = 0o022;
const STICKY = 0o1000;

/**
 * Looks for users besides root and `uid` who could replace a file's content, because they own the file or a folder
 * above it, or may write there. A folder with the sticky bit is safe: users may write there, but cannot touch the
 * files of others.
 *
 * @returns the file or folder that is at fault, or null
 * @throws if the file cannot be inspected
 */
export function untrustedPath(file: string, uid: number): string | null {
  let path = realpathSync(file);
  for (;;) {
    const status = statSync(path);
    const owned = status.uid === 0 || status.uid === uid;
    const open = (status.mode & OTHERS_WRITE) !== 0 && !(status.isDirectory() && status.mode & STICKY);
    if (!owned || open) return path;
    const above = dirname(path);
    if (above === path) return null;
    path = above;
  }
}
