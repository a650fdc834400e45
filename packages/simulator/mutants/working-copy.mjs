// @ts-check
import { spawn } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { CPU_SECONDS_MAX } from "./budget.mjs";

const here = dirname(fileURLToPath(import.meta.url));
const root = dirname(dirname(dirname(here)));
const compiler = join(root, "node_modules", "typescript", "bin", "tsc");

/** Packages that a simulation consists of: the simulator and all that it needs. */
const PACKAGES = withDependencies("simulator");

/** A built copy of the packages, to which one mutant at a time is applied. */
export class WorkingCopy {
  /** @param {string} path */
  constructor(path) {
    this.path = path;
  }

  /** @returns {Promise<WorkingCopy>} a compiled copy of the current sources */
  static async build() {
    const copy = new WorkingCopy(mkdtempSync(join(tmpdir(), "mutant-")));
    for (const name of PACKAGES)
      cpSync(join(root, "packages", name), join(copy.path, "packages", name), {
        recursive: true,
        filter: (path) => !/[/\\](node_modules|\.turbo|dist|test|mutants)$/.test(path),
      });
    cpSync(join(root, "tsconfig.base.json"), join(copy.path, "tsconfig.base.json"));
    copy.#link();
    const { status, output } = await run([compiler, "-b", "packages/simulator", "--noCheck"], copy.path);
    if (status !== 0) throw new Error(`the sources do not compile:\n${output}`);
    return copy;
  }

  /** @returns {WorkingCopy} */
  duplicate() {
    const copy = new WorkingCopy(mkdtempSync(join(tmpdir(), "mutant-")));
    for (const name of ["packages", "tsconfig.base.json"])
      cpSync(join(this.path, name), join(copy.path, name), { recursive: true });
    copy.#link();
    return copy;
  }

  remove() {
    rmSync(this.path, { recursive: true, force: true });
  }

  #link() {
    const modules = join(this.path, "node_modules");
    mkdirSync(join(modules, "@corosync"), { recursive: true });
    for (const name of readdirSync(join(root, "node_modules")))
      if (name !== "@corosync") symlinkSync(join(root, "node_modules", name), join(modules, name));
    for (const name of PACKAGES)
      symlinkSync(join(this.path, "packages", name), join(modules, "@corosync", name));
  }

  /**
   * Applies a mutant, tries to kill it, and restores the file.
   *
   * @param {import("./mutants.mjs").Mutant} mutant
   * @returns {Promise<{ run: import("./budget.mjs").Run | null, finding: string | null }>}
   */
  async try({ name, file, from, to }) {
    const path = join(this.path, "packages", file);
    const original = readFileSync(path, "utf8");
    if (original.split(from).length !== 2)
      throw new Error(`${name}: its pattern does not occur exactly once in ${file}`);
    writeFileSync(
      path,
      original.replace(from, () => to),
    );
    try {
      await this.#compile(file);
      return await this.#runBudget(/^(failures|differential):/.exec(name)?.[1] ?? packageOf(file));
    } finally {
      writeFileSync(path, original);
      await this.#compile(file);
    }
  }

  /**
   * Compiles only the file's package. Types are not checked, because a mutant may cause type errors.
   *
   * @param {string} file
   */
  async #compile(file) {
    const project = `packages/${packageOf(file)}`;
    const { status, output } = await run([compiler, "-p", project, "--noCheck"], this.path);
    if (status !== 0) throw new Error(`${file} does not compile:\n${output}`);
  }

  /** @param {string} name of the package that holds the mutant, "failures" for the scenarios, or "differential" */
  async #runBudget(name) {
    const simulator = join(this.path, "packages", "simulator", "dist", "index.js");
    const { status, output } = await run(
      [join(here, "run-budget.mjs"), simulator, name],
      this.path,
      CPU_SECONDS_MAX,
    );
    if (status === null || status > 128) return { run: null, finding: "hangs" };
    if (status !== 0) return { run: null, finding: `crashes: ${output.trim().split("\n").at(-1)}` };
    return JSON.parse(output.trim().split("\n").at(-1) ?? "") ?? { run: null, finding: null };
  }
}

/** @param {string} file below packages/ */
function packageOf(file) {
  return file.slice(0, file.indexOf("/"));
}

/**
 * @param {readonly string[]} args
 * @param {string} cwd
 * @param {number} [cpuSeconds] after which it is killed
 * @returns {Promise<{ status: number | null, output: string }>}
 */
function run(args, cwd, cpuSeconds) {
  // The limit is on CPU time, because wall-clock time is unreliable on a busy machine.
  const limit = cpuSeconds === undefined ? "" : `ulimit -t ${cpuSeconds}; `;
  return new Promise((resolve, reject) => {
    const child = spawn("/bin/sh", ["-c", `${limit}exec "$@"`, "sh", process.execPath, ...args], { cwd });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (/** @type {string} */ text) => {
        output += text;
      });
    child.on("error", reject);
    child.on("close", (status) => resolve({ status, output }));
  });
}

/**
 * @param {string} name below packages/
 * @returns {string[]} the package and those that it depends on
 */
function withDependencies(name) {
  const found = new Set([name]);
  for (const each of found) {
    const { dependencies = {} } = JSON.parse(
      readFileSync(join(root, "packages", each, "package.json"), "utf8"),
    );
    for (const dependency of Object.keys(dependencies))
      if (dependency.startsWith("@corosync/")) found.add(dependency.slice("@corosync/".length));
  }
  return [...found];
}
