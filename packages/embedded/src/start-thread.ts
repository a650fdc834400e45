import { existsSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import type { ThreadData } from "./thread-messages.ts";

/**
 * Starts the thread of a node, which runs `thread-main.ts`.
 * @throws Error when the program was bundled without the thread's module
 */
export function startThread(workerData: ThreadData): Worker {
  return new Worker(threadModule(), { workerData });
}

/** Bundlers do not follow `new Worker`, so a bundle needs the thread's module as a second file beside it. */
function threadModule(): string {
  // In a CommonJS bundle `import.meta` is empty.
  const own = import.meta.url ? fileURLToPath(import.meta.url) : __filename;
  // This path is valid both from the sources and from the build.
  if (basename(own, extname(own)) === "start-thread") return join(own, "../../dist/thread-main.js");
  const bundled = join(dirname(own), `corosync-thread${extname(own) || ".js"}`);
  if (existsSync(bundled)) return bundled;
  throw new Error(
    `openCluster: this program is bundled, and the module of its node's thread is missing: ${bundled}. Bundle it as a second entry point, as in "esbuild app.js corosync-thread=@corosync/embedded/thread --bundle --platform=node --outdir=dist", and deploy both files.`,
  );
}
