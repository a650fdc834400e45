import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CommandError, execute } from "./execute.ts";
import { isAlive, LabIdentity, processOwner } from "./lab-identity.ts";

function labsDirectory(): string {
  return join(tmpdir(), "corosync-labs");
}

export function labDirectory(name: string): string {
  return join(labsDirectory(), name);
}

/** Creates a lab's folder and records this process as its owner, so that others can tell when it is left over. */
export function claimLab(name: string): void {
  const owner = processOwner(process.pid);
  if (owner === undefined) throw new Error("/proc is not mounted");
  mkdirSync(labDirectory(name), { recursive: true });
  writeFileSync(join(labDirectory(name), "lab.json"), JSON.stringify({ owner }), { flag: "wx" });
}

function isLeftOver(name: string): boolean {
  try {
    return !isAlive(JSON.parse(readFileSync(join(labDirectory(name), "lab.json"), "utf8")).owner);
  } catch {
    // The lab is being created or removed.
    return false;
  }
}

/** Kills every process in the lab's namespaces and removes the namespaces, the files last. */
export async function removeLab(name: string): Promise<void> {
  const prefix = `cslab-${new LabIdentity(name).name}-`;
  for (const namespace of await listNamespaces()) {
    if (!namespace.startsWith(prefix)) continue;
    await killProcesses(namespace);
    await ignoreMissing(execute("ip", ["netns", "del", namespace]));
  }
  rmSync(labDirectory(name), { recursive: true, force: true });
}

/** Removes the labs that crashed or killed processes have left. */
export async function removeDeadLabs(): Promise<void> {
  const names = existsSync(labsDirectory()) ? readdirSync(labsDirectory()) : [];
  for (const name of names.filter(isLeftOver)) await removeLab(name);
}

async function listNamespaces(): Promise<string[]> {
  const output = await execute("ip", ["netns", "list"]);
  return output
    .split("\n")
    .map((line) => line.split(" ")[0]!)
    .filter((namespace) => namespace !== "");
}

/** Kills all processes in a namespace. Two passes normally suffice; the limit guards against unkillable ones. */
async function killProcesses(namespace: string): Promise<void> {
  for (let attempt = 0; attempt < 50; attempt++) {
    const pids = await ignoreMissing(execute("ip", ["netns", "pids", namespace]));
    const living = pids.split("\n").filter((pid) => pid !== "");
    if (living.length === 0) return;
    for (const pid of living) {
      try {
        process.kill(Number(pid), "SIGKILL");
      } catch {
        // The process has already exited.
      }
    }
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Ignores a command's failure, because another process may be removing the same dead lab. */
async function ignoreMissing(command: Promise<string>): Promise<string> {
  try {
    return await command;
  } catch (error) {
    if (error instanceof CommandError) return "";
    throw error;
  }
}
