import { fileURLToPath } from "node:url";
import { runSilently } from "../start/installation.mjs";

/** Brings the build up to date, because some tests run built programs as separate processes. */
export default function build(): void {
  if (!process.env["TESTS_BUILT"]) buildWith(process.env);
}

/** Runs the build with these environment variables. If it fails, prints its output and exits with 1. */
export function buildWith(env: NodeJS.ProcessEnv): void {
  const root = fileURLToPath(new URL("../..", import.meta.url));
  runSilently(root, `${root}node_modules/.bin/turbo`, ["run", "build"], env);
}
