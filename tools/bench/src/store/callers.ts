/** Starts and commands the processes of store-caller.ts. */
import { randomBytes } from "node:crypto";
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import type { LabProcess } from "@corosync/lab";
import type { CallerCommands } from "./store-caller.ts";

export const ROOT = resolve(import.meta.dirname, "../../../..");
export const CALLER = [process.execPath, resolve(ROOT, "tools/bench/dist/store/store-caller.js")];
export const ETCD = "etcd (JSON over HTTP)";
const SECRET = randomBytes(32).toString("hex");
const LIMIT = { timeoutMs: 900_000 };

export async function ask<Name extends keyof CallerCommands>(
  caller: LabProcess,
  name: Name,
  ...args: Parameters<CallerCommands[Name]>
): Promise<number> {
  return Number((await caller.ask(JSON.stringify([name, ...args]), /^done /, LIMIT)).slice("done ".length));
}

export async function allReady(callers: LabProcess[]): Promise<LabProcess[]> {
  await Promise.all(callers.map((caller) => caller.waitForLog(/^ready/, LIMIT)));
  return callers;
}

/** @param more further options of `openCluster` */
export function instanceCommand(
  checkout: string,
  stateDirectory: string,
  peers: string[],
  at: number,
  more: object,
): string[] {
  mkdirSync(stateDirectory, { recursive: true });
  const options = { self: peers[at], peers, secret: SECRET, stateDirectory, ...more };
  return [...CALLER, checkout, JSON.stringify(options)];
}
