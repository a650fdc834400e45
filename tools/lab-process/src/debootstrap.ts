import { execFile } from "node:child_process";
import { promisify } from "node:util";

const INSTALLATION_LIMIT_MS = 900_000;

/**
 * Installs a minimal Debian into a folder, as root, from the package server that this machine is configured for.
 * @throws Error when debootstrap is missing or fails
 */
export async function debootstrap(root: string, suite: string, packages: readonly string[]): Promise<void> {
  const run = promisify(execFile);
  const targets = ["indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Label: Debian"];
  const [server] = (await run("apt-get", targets)).stdout.split("\n");
  const what = ["--variant=minbase", `--include=${packages.join()}`, suite, root, server!];
  // A private mount namespace removes debootstrap's mounts however it exits.
  await run("unshare", ["--mount", "debootstrap", ...what], { timeout: INSTALLATION_LIMIT_MS }).catch(
    (cause) => {
      const fault =
        cause.code === 127 ? "is missing: apt-get install debootstrap" : `failed:\n${cause.stdout}`;
      throw new Error(`debootstrap ${fault}`, { cause });
    },
  );
}
