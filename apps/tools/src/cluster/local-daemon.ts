import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { type Cluster, CsError, connect } from "@corosync/client";
import { nameOrAddress, readNodeStatus } from "@corosync/client/internal";
import { shellWord } from "@corosync/support";
import { DEFAULT_PATHS, MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { ToolFailure } from "../tool-failure.ts";
import {
  ANSWER_TIMEOUT_MS,
  type ChangeOptions,
  type ChangeResult,
  changeConfiguration,
} from "./change-configuration.ts";
import type { ChangePlan } from "./change-plan.ts";
import { readHostFile } from "./node-files.ts";

const UNIT = "corosync.service";
const DIRECTORIES = [DEFAULT_PATHS.stateDirectory, "/var/log/corosync"];
const START_TIMEOUT_MS = 90_000;
const CHANGE_TIMEOUT_MS = 90_000;
const POLL_INTERVAL_MS = 50;

/** What the running daemon reports. */
export interface DaemonStatus {
  readonly clusterName: string;
  readonly quorate: boolean;
  readonly nodes: readonly {
    readonly name: string;
    readonly isLocal: boolean;
    readonly isMember: boolean;
    /** Whether the node has been in a ring with this daemon at any time. */
    readonly hasBeenMember: boolean;
    readonly addresses: readonly string[];
  }[];
}

/** The daemon of this host. Every method throws a ToolFailure that says what to do. */
export interface LocalDaemon {
  /** Returns null if no daemon is running. */
  status(): Promise<DaemonStatus | null>;
  /** Makes the daemon start at boot. Returns null, or else the command with which the administrator must see to that. */
  enable(): Promise<string | null>;
  /** Starts the daemon, after stopping one that is running. */
  restart(): Promise<void>;
  stop(): Promise<void>;
  /** Changes corosync.conf on all nodes. @throws ChangeError */
  change(options: ChangeOptions): Promise<ChangeResult & { readonly plan: Pick<ChangePlan, "hazards"> }>;
}

export function localDaemon(): LocalDaemon {
  let hasUnit: Promise<boolean> | undefined;
  const usesSystemd = () => {
    hasUnit ??= isUnitLoaded();
    return hasUnit;
  };
  return {
    status,
    async enable() {
      if (!(await usesSystemd())) return daemonProgram();
      await systemctl("enable");
      return null;
    },
    async restart() {
      for (const directory of DIRECTORIES) mkdirSync(directory, { recursive: true });
      if (await usesSystemd()) {
        // Unlike a stop and a start, this brings back the units that require the daemon, such as Pacemaker.
        await systemctl("restart");
        return;
      }
      await shutDown();
      await run(daemonProgram(), [], 'Run "corosync -t --explain" to check the configuration.');
    },
    stop: async () => ((await usesSystemd()) ? systemctl("stop") : shutDown()),
    async change(options) {
      const cluster = await connectToDaemon();
      try {
        return await changeConfiguration(cluster, {
          ...options,
          signal: AbortSignal.timeout(CHANGE_TIMEOUT_MS),
        });
      } finally {
        await cluster.close();
      }
    },
  };
}

/** Polls the daemon until its status meets a condition or the time is over. Returns the last status. */
export async function waitForStatus(
  daemon: LocalDaemon,
  condition: (status: DaemonStatus | null) => boolean,
  timeoutMs: number,
): Promise<DaemonStatus | null> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const current = await daemon.status();
    if (condition(current) || performance.now() >= deadline) return current;
    await sleep(POLL_INTERVAL_MS);
  }
}

/** Returns the names of the members of the daemon's ring. */
export function memberNames(status: DaemonStatus | null): string[] {
  return (status?.nodes ?? []).filter(({ isMember }) => isMember).map(({ name }) => name);
}

/** @throws ToolFailure when no daemon runs on this host, or it does not answer */
export async function connectToDaemon(): Promise<Cluster> {
  const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
  try {
    return await connect({ signal });
  } catch (error) {
    if (signal.aborted) throw noAnswer();
    if (!(error instanceof CsError) || error.code !== "CS_ERR_LIBRARY") throw error;
    throw new ToolFailure(
      "No Corosync daemon is running on this host. Run the command on a node of the cluster.",
      error.code,
    );
  }
}

function noAnswer(): ToolFailure {
  return new ToolFailure("The daemon on this host is not responding. Run corosync-doctor.", "CS_ERR_TIMEOUT");
}

async function status(): Promise<DaemonStatus | null> {
  const found = await ask(readNodeStatus);
  if (found === null) return null;
  const nodes = found.nodes.map((node) => ({
    name: nameOrAddress(node),
    isLocal: node.nodeId === found.nodeId,
    isMember: node.isMember,
    hasBeenMember: node.isMember || node.configVersion !== null,
    addresses: node.addresses.flatMap(({ used }) => used ?? []),
  }));
  return { clusterName: found.clusterName, quorate: found.quorate === true, nodes };
}

/** Returns the answer to a request, or null if no daemon is running. */
async function ask<T>(request: (cluster: Cluster, signal: AbortSignal) => Promise<T>): Promise<T | null> {
  const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
  let cluster: Cluster | undefined;
  try {
    cluster = await connect({ signal });
    return await request(cluster, signal);
  } catch (error) {
    if (signal.aborted) throw noAnswer();
    if (error instanceof CsError && error.code === "CS_ERR_LIBRARY") return null;
    throw error;
  } finally {
    await cluster?.close();
  }
}

async function shutDown(): Promise<void> {
  const pid = existsSync(DEFAULT_PATHS.pidFile)
    ? Number.parseInt(readHostFile(DEFAULT_PATHS.pidFile, MAX_SMALL_FILE_BYTES).toString("latin1"), 10)
    : Number.NaN;
  const wasRunning = await ask(async ({ cfg }, signal) => {
    await cfg.tryShutdown("request", signal).catch((error: unknown) => {
      if (!(error instanceof CsError) || error.code !== "CS_ERR_BUSY") throw error;
      const message =
        "A program such as Pacemaker is preventing the daemon on this host from stopping. Stop that program first.";
      throw new ToolFailure(message, error.code);
    });
    return true;
  });
  // The next daemon cannot start until this one has released its pid file and its ports.
  const deadline = performance.now() + ANSWER_TIMEOUT_MS;
  while (wasRunning && isRunning(pid) && performance.now() < deadline) await sleep(POLL_INTERVAL_MS);
}

function isRunning(pid: number): boolean {
  try {
    // A container may have no process that reaps zombies.
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));
  } catch {
    return false;
  }
}

async function isUnitLoaded(): Promise<boolean> {
  if (!existsSync("/run/systemd/system")) return false;
  const state = await run("systemctl", ["show", "--property=LoadState", "--value", UNIT], "");
  return state.trim() !== "not-found";
}

async function systemctl(verb: string): Promise<void> {
  await run("systemctl", [verb, UNIT], `Run "journalctl -u ${UNIT}" for the reason.`);
}

/** Returns the daemon that was installed together with this program, which need not be the first in PATH. */
function daemonProgram(): string {
  const program = process.argv[1]!;
  const candidates = [join(dirname(program), "corosync")];
  for (let folder = dirname(realpathSync(program)); folder !== "/"; folder = dirname(folder))
    candidates.push(join(folder, "node_modules/.bin/corosync"));
  return candidates.find((file) => existsSync(file)) ?? "corosync";
}

async function run(program: string, args: readonly string[], advice: string): Promise<string> {
  try {
    return (await promisify(execFile)(program, [...args], { timeout: START_TIMEOUT_MS })).stdout;
  } catch (error) {
    const { stderr, message } = error as Error & { stderr?: string };
    const command = [program, ...args].map(shellWord).join(" ");
    throw new ToolFailure(`"${command}" failed:\n${stderr?.trim() || message}\n${advice}`, "CS_ERR_LIBRARY");
  }
}
