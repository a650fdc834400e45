import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { debootstrap, LabProcess } from "@corosync/lab-process";
import { parseArchitecture } from "../../src/architectures.ts";
import { NODE_VERSION, nodeRuntime } from "../../src/node-runtime.ts";
import { packageClosure, readManifest } from "../../src/package-closure.ts";
import { root } from "../build-distribution.ts";

/** The images that the Dockerfiles start from. */
const DAEMON_IMAGE = `node:${NODE_VERSION}-slim`;
const CHAT_IMAGE = "node:26-slim";

/** @returns the output @throws with the output */
async function run([file, ...args]: readonly string[], options = {}): Promise<string> {
  const running = promisify(execFile)(file!, args, { maxBuffer: 64 << 20, ...options });
  const { stdout } = await running.catch((error) =>
    Promise.reject(new Error(`${error.message}\n${error.stdout}`)),
  );
  return stdout;
}

/**
 * A Docker engine in namespaces of its own. It leaves the machine's firewall and the machine's own engine alone, and
 * reaches no registry. Published ports are on the loopback of its namespace.
 */
export class DockerEngine {
  readonly folder = mkdtempSync(join(tmpdir(), "docker-"));
  readonly #daemon: LabProcess;
  readonly #env = {
    PATH: process.env["PATH"],
    HOME: this.folder,
    DOCKER_HOST: `unix://${this.folder}/socket`,
  };

  constructor() {
    const { folder } = this;
    writeFileSync(join(folder, "daemon.json"), "{}");
    const prepare = 'mount -t tmpfs tmpfs /run && ip link set lo up && exec "$@"';
    const dockerd = [
      ...["dockerd", `--host=${this.#env.DOCKER_HOST}`, `--config-file=${folder}/daemon.json`],
      ...[`--data-root=${folder}/data`, `--cgroup-parent=/${basename(folder)}`],
    ];
    this.#daemon = new LabProcess(["unshare", "--net", "--mount", "sh", "-c", prepare, "sh", ...dockerd], {
      title: "dockerd",
      env: this.#env,
      mergeErrors: true,
    });
  }

  async ready(): Promise<void> {
    await this.#daemon.waitForLog(/API listen on/);
  }

  /** Runs `docker` or `docker-compose`. @returns its output */
  run(command: readonly string[], env = {}): Promise<string> {
    return run(command, { env: { ...this.#env, ...env } });
  }

  /** Starts a program that reaches the published ports. */
  spawn(command: readonly string[]): LabProcess {
    return new LabProcess(["nsenter", `--target=${this.#daemon.pid}`, "--net", ...command], {
      title: "client",
    });
  }

  /**
   * Stands in for the official images: a minimal Debian with the pinned Node, this machine's npm and the user `node`.
   * npm is offline there, with a cache of all that the builds install.
   * @param project the folder of a program whose dependencies the builds install, too
   */
  async importBaseImage(project: string): Promise<void> {
    const image = join(this.folder, "image");
    await debootstrap(image, "bookworm", ["libstdc++6", "libatomic1"]);
    await run(["chroot", image, "useradd", "--uid", "1000", "--create-home", "node"]);
    cpSync(nodeRuntime(root, parseArchitecture(process.arch)).program, join(image, "usr/local/bin/node"));
    const npm = dirname(dirname(realpathSync((await run(["sh", "-c", "command -v npm"])).trim())));
    cpSync(npm, join(image, "usr/local/lib/node_modules/npm"), { recursive: true, verbatimSymlinks: true });
    await run(["ln", "-s", "../lib/node_modules/npm/bin/npm-cli.js", join(image, "usr/local/bin/npm")]);
    const registry = await run(["npm", "config", "get", "registry"]);
    writeFileSync(join(image, "root/.npmrc"), `offline=true\naudit=false\nregistry=${registry}`);
    await this.#fillCache(join(image, "root/.npm"), project);
    await this.run([
      "sh",
      "-c",
      'tar -cC "$0" . | docker import -c "ENV PATH=$2" - "$1"',
      image,
      DAEMON_IMAGE,
      "/usr/local/bin:/usr/bin:/bin",
    ]);
    await this.run(["docker", "tag", DAEMON_IMAGE, CHAT_IMAGE]);
    rmSync(image, { recursive: true });
  }

  /** Installs what the lock file names, and the newest versions that the packages and the project allow. */
  async #fillCache(cache: string, project: string): Promise<void> {
    const scratch = join(this.folder, "scratch");
    const options = [`--cache=${cache}`, "--ignore-scripts", "--no-audit"];
    for (const file of (
      await run(["git", "-C", root, "ls-files", "package-lock.json", "*package.json"])
    ).split("\n"))
      if (file !== "") cpSync(join(root, file), join(scratch, "checkout", file));
    await run(["npm", "ci", ...options], { cwd: join(scratch, "checkout") });
    const manifest = readManifest(project);
    const own = Object.keys(manifest.dependencies ?? {}).filter((name) => name.startsWith("@corosync/"));
    const packages = packageClosure(root, [...own, "@corosync/daemon", "@corosync/tools"]).filter(
      ({ own }) => own,
    );
    const declared = [manifest, ...packages.map(({ manifest }) => manifest)].flatMap((one) =>
      Object.entries({ ...one.dependencies, ...one.optionalDependencies }),
    );
    const dependencies = Object.fromEntries(declared.filter(([name]) => !name.startsWith("@corosync/")));
    mkdirSync(join(scratch, "program"));
    writeFileSync(join(scratch, "program/package.json"), JSON.stringify({ dependencies }));
    await run(["npm", "install", ...options], { cwd: join(scratch, "program") });
    rmSync(scratch, { recursive: true });
  }

  /** Stops the engine with its containers, and removes its files and control groups. */
  async close(): Promise<void> {
    await this.#daemon.kill("SIGTERM");
    await run([
      "find",
      "/sys/fs/cgroup",
      "-depth",
      "-type",
      "d",
      "-path",
      `*/${basename(this.folder)}*`,
      "-delete",
    ]);
    rmSync(this.folder, { recursive: true });
  }
}
