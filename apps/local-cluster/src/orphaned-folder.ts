import { spawn } from "node:child_process";
import type { Socket } from "node:net";

/**
 * The source of the guard process. Its standard input ends when its parent is gone. The daemons may still add files
 * while they stop, and the retries of `rmSync` do not list a directory again.
 */
const GUARD = `
process.on("SIGUSR1", () => {});
const { rmSync } = require("node:fs");
process.stdin.resume().on("end", function remove() {
  try {
    rmSync(process.argv[1], { recursive: true, force: true });
  } catch (error) {
    if (error.code === "ENOTEMPTY") setTimeout(remove, 100);
  }
});
`;

/**
 * Arranges for a folder to be removed when this process ends, even by SIGKILL, because the folder contains a key. The
 * guard is a separate process in its own session, so signals that end this process do not reach it.
 * @returns a function that ends the guard and keeps the folder
 */
export function removeWhenOrphaned(folder: string): () => void {
  const guard = spawn(process.execPath, ["--eval", GUARD, folder], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
    cwd: "/",
  });
  // If the guard cannot start, the next cluster removes the folder.
  guard.on("error", () => undefined);
  guard.unref();
  (guard.stdin as Socket | null)?.unref();
  return () => void guard.kill("SIGKILL");
}
