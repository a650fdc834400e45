import { writeFileSync } from "node:fs";
import { resolve } from "node:path";

const NAME = "corosync";

/**
 * Gives this process the name that other instances, tools and people look for. A title replaces the command line, so
 * it repeats the option `-c`, from which corosync-doctor learns the daemon's file.
 */
export function nameProcess(configPath: string | null): void {
  process.title = NAME;
  if (configPath === null) return;
  const title = `${NAME} -c ${resolve(configPath)}`;
  process.title = title;
  // A title is cut to the length of the original command line, which always has room for the path as it was given.
  if (process.title !== title) process.title = `${NAME} -c ${configPath}`;
  try {
    // Node has also made the start of the title the name of the process.
    writeFileSync("/proc/self/comm", NAME);
  } catch {
    process.title = NAME;
  }
}
