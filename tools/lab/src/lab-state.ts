import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { replaceFileSync } from "@corosync/ipc";
import { CommandError, execute } from "./execute.ts";
import { isAlive, LabIdentity, type LabOwner } from "./lab-identity.ts";

/** The record of a lab, so that another process can use or remove it. */
export interface LabState {
  readonly name: string;
  /** Null for a lab created from the command line, which stays until it is removed by name. */
  readonly owner: LabOwner | null;
  readonly hosts: readonly HostState[];
}

export interface HostState {
  readonly number: number;
  /** The process that keeps the host's mounts in place. */
  readonly holderPid: number;
}

function labsDirectory(): string {
  return join(tmpdir(), "corosync-labs");
}

export function labDirectory(name: string): string {
  return join(labsDirectory(), name);
}

export function writeLabState(state: LabState): void {
  const directory = labDirectory(state.name);
  mkdirSync(directory, { recursive: true });
  replaceFileSync(join(directory, "lab.json"), JSON.stringify(state), 0o644);
}

/** @returns undefined when there is no such lab or its file is not readable. */
export function readLabState(name: string): LabState | undefined {
  const file = join(labDirectory(name), "lab.json");
  if (!existsSync(file)) return undefined;
  try {
    return JSON.parse(readFileSync(file, "utf8")) as LabState;
  } catch {
    return undefined;
  }
}

export function listLabNames(): string[] {
  return existsSync(labsDirectory()) ? readdirSync(labsDirectory()) : [];
}

function removeLabState(name: string): void {
  rmSync(labDirectory(name), { recursive: true, force: true });
}

/** Kills every process in the lab's namespaces and removes the namespaces, the files last. */
export async function removeLab(name: string): Promise<void> {
  const prefix = `cslab-${new LabIdentity(name).name}-`;
  for (const namespace of await listNamespaces()) {
    if (!namespace.startsWith(prefix)) continue;
    await killProcesses(namespace);
    await ignoreMissing(execute("ip", ["netns", "del", namespace]));
  }
  removeLabState(name);
}

/** Removes the labs that crashed or killed processes have left behind. */
export async function removeDeadLabs(): Promise<string[]> {
  const removed: string[] = [];
  for (const name of listLabNames()) {
    const state = readLabState(name);
    if (state === undefined || state.owner === null || isAlive(state.owner)) continue;
    await removeLab(name);
    removed.push(name);
  }
  return removed;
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
