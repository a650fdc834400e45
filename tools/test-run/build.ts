import { fileURLToPath } from "node:url";
import { runSilently } from "../start/installation.mjs";

/** Brings the build up to date, because some tests run built programs as separate processes. */
export default function build(): void {
  if (process.env["TESTS_BUILT"]) return;
  const root = fileURLToPath(new URL("../..", import.meta.url));
  runSilently(root, `${root}node_modules/.bin/turbo`, ["run", "build"]);
}
