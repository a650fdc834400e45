import { type Cluster, CsError } from "@corosync/client";
import { type FoundOption, getopt, type OptionSyntax } from "@corosync/support";
import { attempt, cannotConnect } from "../daemon-call.ts";
import { errorLine, SUCCESS_JSON, ToolFailure } from "../tool-failure.ts";
import { awaitRing } from "./ring-timeout.ts";
import { readNodes, statusJson, statusLines } from "./status.ts";

const PROGRAM = "corosync-cfgtool";
const REASON = "Killed by corosync-cfgtool";
/** The number of attempts, a second apart, at a shutdown that the daemon postpones. */
const SHUTDOWN_ATTEMPTS = 30;
const SHUTDOWN_PAUSE_MS = 1_000;
const RELOAD_ERROR_KEY = "config.reload_error_message";
const WARNING_KEY = "config.reload_warning";
const RESTART_KEYS_KEY = "config.reload_restart_keys";

const USAGE = `Usage: corosync-cfgtool OPTION...

Shows this node's links, and controls the daemons. See corosync-cfgtool(8).

  -s, --status        show each link, with the nodes that it reaches
  -b, --brief         with -s: one character for each node
  -n, --nodes         show each reachable node, with its links
  -a, --address NODE  print the addresses of the node with this id
  -R, --reload        make every node read its corosync.conf again
  -L, --reopen        make this node reopen its log files
  -k, --kill NODE     make the daemon with this node id exit at once
  -H, --shutdown      stop this node's daemon, unless a client objects
      --force         with -H: stop the daemon even if a client objects
      --json          print one line of JSON
  -i, --if LINK       accepted and ignored
  -h                  print this help
`;

/** `-r` is accepted and ignored, as in C. */
const SYNTAX: OptionSyntax = {
  short: "i:snbrRLk:a:hH",
  long: [
    { name: "if", argument: "required", result: "i" },
    { name: "status", argument: "none", result: "s" },
    { name: "nodes", argument: "none", result: "n" },
    { name: "brief", argument: "none", result: "b" },
    { name: "reload", argument: "none", result: "R" },
    { name: "reopen", argument: "none", result: "L" },
    { name: "kill", argument: "required", result: "k" },
    { name: "address", argument: "required", result: "a" },
    { name: "shutdown", argument: "none", result: "H" },
    { name: "force", argument: "none", result: "force" },
    { name: "json", argument: "none", result: "json" },
  ],
};

/** The program's input and output, which tests replace. */
export interface CfgtoolIo {
  stdout(text: string): void;
  stderr(text: string): void;
  /** Shows what the tool is waiting for, until the next output or a call with null. */
  waitFor(what: string | null): void;
  /** @throws CsError when the daemon cannot be reached */
  connect(): Promise<Cluster>;
  pause(ms: number): Promise<void>;
}

type Action = "usage" | "s" | "n" | "R" | "L" | "k" | "a" | "H";

interface CfgtoolOptions {
  readonly action: Action;
  readonly nodeId: number;
  readonly brief: boolean;
  readonly force: boolean;
  readonly json: boolean;
}

/**
 * corosync-cfgtool: shows and changes what the daemon of this node does (spec config 12.1).
 * @param args the command line after the program's name
 * @returns the exit code
 */
export async function runCfgtool(args: readonly string[], io: CfgtoolIo): Promise<number> {
  const { options } = getopt(PROGRAM, args, SYNTAX);
  const json = options.some(({ option }) => option === "json");
  try {
    return await perform(readOptions(options, json), io);
  } catch (error) {
    if (!(error instanceof ToolFailure)) throw error;
    io.stderr(errorLine(error.message));
    if (error.reason !== null) io.stderr(errorLine(error.reason));
    if (json) io.stdout(error.json);
    return error.exitCode;
  }
}

async function perform(options: CfgtoolOptions, io: CfgtoolIo): Promise<number> {
  if (options.action === "usage") {
    io.stdout(USAGE);
    return 0;
  }
  if (!options.json) io.stdout(firstLine(options));
  const cluster = await attempt(() => io.connect(), cannotConnect);
  try {
    return await act(cluster, options, io);
  } finally {
    await cluster.close();
  }
}

/** @throws ToolFailure for the first invalid option */
function readOptions(options: readonly FoundOption[], json: boolean): CfgtoolOptions {
  let action: Action = "usage";
  let nodeId = 0;
  const flags = { brief: false, force: false };
  for (const { option, argument, error } of options) {
    if (error !== null) throw new ToolFailure(error, "CS_ERR_INVALID_PARAM");
    if (option === "b") flags.brief = true;
    else if (option === "force") flags.force = true;
    else if (option === "k" || option === "a") {
      const number = nodeIdOf(argument ?? "");
      if (number === null)
        throw new ToolFailure(
          `-${option} must be a node id between 1 and 4294967295, but is "${argument}"`,
          "CS_ERR_INVALID_PARAM",
        );
      nodeId = number;
      action = option;
    } else if (option === "s" || option === "n" || option === "R" || option === "L" || option === "H") {
      action = option;
    }
  }
  return { action, nodeId, ...flags, json };
}

/** Parses a number from 1 to 2^32 - 1. Returns null for anything else. */
function nodeIdOf(text: string): number | null {
  if (!/^\s*\+?[0-9]+$/.test(text)) return null;
  const number = Number(text);
  return number >= 1 && number <= 0xffff_ffff ? number : null;
}

/** The line that is printed before the daemon is reached. */
function firstLine({ action, nodeId }: CfgtoolOptions): string {
  if (action === "R") return "Reloading corosync.conf...\n";
  return action === "k" ? `Killing node ${nodeId}\n` : "";
}

function act(cluster: Cluster, options: CfgtoolOptions, io: CfgtoolIo): Promise<number> {
  switch (options.action) {
    case "R":
      return reload(cluster, options, io);
    case "L":
      return reopen(cluster, options, io);
    case "k":
      return kill(cluster, options, io);
    case "a":
      return addresses(cluster, options, io);
    case "H":
      return shutDown(cluster, options, io);
    default:
      return status(cluster, options, io);
  }
}

async function status(cluster: Cluster, options: CfgtoolOptions, io: CfgtoolIo): Promise<number> {
  const view = await attempt(
    () => readNodes(cluster, (text) => io.stderr(text)),
    ({ code }) => `Cannot read the status of the links: ${code}`,
  );
  if (view.nodes.length === 0)
    throw new ToolFailure("The daemon has no nodelist, so there are no links to show", "CS_ERR_NOT_EXIST");
  if (options.json) printJson(statusJson(view), io);
  else io.stdout(statusLines(view, options.action === "n" ? "nodes" : options.brief ? "brief" : "links"));
  return 0;
}

async function reload(cluster: Cluster, { json }: CfgtoolOptions, io: CfgtoolIo): Promise<number> {
  try {
    await attempt(
      () => awaitRing((signal) => cluster.cfg.reload(signal), io.waitFor),
      ({ code }) => `The reload of corosync.conf failed: ${code}`,
      ({ number }) => number,
    );
  } catch (error) {
    if (!(error instanceof ToolFailure) || error.code !== "CS_ERR_INVALID_PARAM") throw error;
    const reason = await textOf(cluster, RELOAD_ERROR_KEY);
    if (reason === null) throw error;
    throw new ToolFailure(error.message, error.code, error.exitCode, reason);
  }
  const text = await textOf(cluster, RELOAD_ERROR_KEY);
  const restartKeys = (await textOf(cluster, RESTART_KEYS_KEY))?.split(" ") ?? [];
  const warning = await textOf(cluster, WARNING_KEY);
  if (json) printJson({ ok: text === null, unapplied: text, restartKeys, ...(warning && { warning }) }, io);
  else {
    io.stdout("Done\n");
    if (warning !== null) io.stderr(errorLine(`Warning: ${warning}`));
    if (restartKeys.length > 0)
      io.stderr(
        errorLine(
          `Warning: changes to these keys take effect only when the daemon is restarted: ${restartKeys.join(", ")}`,
        ),
      );
    if (text !== null) {
      io.stdout(`Not applied: ${text}\n`);
      io.stderr("The daemon applied only part of corosync.conf. See the daemon's log for details.\n");
    }
  }
  return text === null ? 0 : 1;
}

/** Returns a string of the daemon's map, or null. */
async function textOf(cluster: Cluster, key: string): Promise<string | null> {
  const value = await cluster.cmap.find(key);
  return value?.type === "str" ? value.value : null;
}

async function reopen(cluster: Cluster, { json }: CfgtoolOptions, io: CfgtoolIo): Promise<number> {
  await attempt(
    () => cluster.cfg.reopenLogFiles(),
    ({ code }) => `Cannot reopen the log files: ${code}`,
    ({ number }) => number,
  );
  if (json) io.stdout(SUCCESS_JSON);
  return 0;
}

async function kill(cluster: Cluster, { nodeId, json }: CfgtoolOptions, io: CfgtoolIo): Promise<number> {
  await attempt(
    () => awaitRing((signal) => cluster.cfg.kill(nodeId, REASON, signal), io.waitFor),
    ({ code }) => `Cannot kill node ${nodeId}: ${code}`,
  );
  if (json) io.stdout(SUCCESS_JSON);
  return 0;
}

async function addresses(cluster: Cluster, { nodeId, json }: CfgtoolOptions, io: CfgtoolIo): Promise<number> {
  const found = await attempt(
    () => cluster.cfg.nodeAddresses(nodeId),
    ({ code }) => `Cannot read the addresses of node ${nodeId}: ${code}`,
  );
  if (json) printJson({ nodeId, addresses: found }, io);
  else io.stdout(`${found.join(" ")}\n`);
  return 0;
}

/** Requests a shutdown. As in C, the exit code is 0 even if the daemon refuses, but with `--json` it is then 1. */
async function shutDown(cluster: Cluster, { force, json }: CfgtoolOptions, io: CfgtoolIo): Promise<number> {
  if (!json) io.stdout("Shutting down corosync\n");
  await attempt(
    () => shutDownWithRetries(cluster, force, io),
    ({ code }) =>
      `The daemon did not stop: ${code}${code === "CS_ERR_BUSY" ? ". A client, such as Pacemaker, refused the shutdown. Stop that client first." : ""}`,
    () => (json ? 1 : 0),
  );
  if (json) io.stdout(SUCCESS_JSON);
  return 0;
}

async function shutDownWithRetries(cluster: Cluster, force: boolean, io: CfgtoolIo): Promise<void> {
  for (let count = 1; ; count++) {
    try {
      return await awaitRing(
        (signal) => cluster.cfg.tryShutdown(force ? "regardless" : "request", signal),
        io.waitFor,
      );
    } catch (error) {
      const isPostponed = error instanceof CsError && error.code === "CS_ERR_TRY_AGAIN";
      if (!isPostponed || count === SHUTDOWN_ATTEMPTS) throw error;
    }
    io.waitFor("a client that is delaying the shutdown");
    await io.pause(SHUTDOWN_PAUSE_MS);
  }
}

function printJson(value: unknown, io: CfgtoolIo): void {
  io.stdout(`${JSON.stringify(value)}\n`);
}
