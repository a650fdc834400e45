import { existsSync } from "node:fs";
import { dirname, extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Transferable, Worker } from "node:worker_threads";

/** Locates the module that a package runs in a worker thread. The package exports this module as `<package>/thread`. */
export interface ThreadModule {
  readonly packageName: string;
  /** The URL of the module in the installed package, or "" in a CommonJS bundle, where `import.meta` is empty. */
  readonly installed: URL | "";
  /**
   * The module's file name in a bundled program, without the extension. Bundlers do not follow `new Worker`, so the
   * module must be a separate file next to the bundle.
   */
  readonly bundledName: string;
}

/**
 * By default V8 sizes the young generation by the machine's memory, and does not shrink it after a load. Our objects are
 * short-lived, so a small one is enough.
 */
const resourceLimits = { maxYoungGenerationSizeMb: 12 };

/**
 * Returns the environment variables for a thread or child process that runs this project's code. The result has the
 * program's variables, which services may read. It omits the variables that would make Node run the program's loaders,
 * agents and inspector again.
 */
export function childEnvironment(): NodeJS.ProcessEnv {
  // With this variable, which `node --watch` sets, Node reports each import over the channel to the parent.
  const { WATCH_REPORT_DEPENDENCIES: _, NODE_OPTIONS, ...env } = process.env;
  // Where executable memory is forbidden, Node does not start without this one option.
  return { ...env, NODE_OPTIONS: NODE_OPTIONS?.match(/--jitless\b/)?.[0] ?? "" };
}

/**
 * Starts a worker thread that runs a package's thread module.
 * @throws Error if the program was bundled without that module
 */
export function startThread(
  thread: ThreadModule,
  workerData: unknown,
  transferList: Transferable[] = [],
): Worker {
  // A worker refuses options of V8, which apply to the whole process.
  const { NODE_OPTIONS: _, ...env } = childEnvironment();
  return new Worker(threadFile(thread), { workerData, transferList, execArgv: [], env, resourceLimits });
}

/**
 * Returns the path or URL of a package's thread module, for starting a worker thread or a child process.
 * @throws Error if the program was bundled without that module
 */
export function threadFile({ packageName, installed, bundledName }: ThreadModule): string | URL {
  const own = import.meta.url ? fileURLToPath(import.meta.url) : __filename;
  const extension = extname(own) || ".js";
  const bundled = join(dirname(own), `${bundledName}${extension}`);
  const file = [bundled, installed].find((each) => each && existsSync(each));
  if (file) return file;
  throw new Error(
    `This program is bundled, and the worker thread module of ${packageName} is missing: ${bundled}. Bundle that module as an additional entry point, as in "esbuild app.js ${bundledName}=${packageName}/thread --bundle --platform=node --outdir=dist", and deploy the resulting file too. In Next.js, add the @corosync packages to serverExternalPackages.`,
  );
}
