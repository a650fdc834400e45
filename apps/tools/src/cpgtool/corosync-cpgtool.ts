import { isUtf8 } from "node:buffer";
import { type Cluster, CsError, type GroupEntry } from "@corosync/client";
import { type FoundOption, getopt } from "@corosync/support";
import { attempt, cannotConnect } from "../daemon-call.ts";
import { errorLine, jsonLine, ToolFailure } from "../tool-failure.ts";

const PROGRAM = "corosync-cpgtool";
const SYNTAX = {
  short: "d:enh",
  long: [{ name: "json", argument: "none", result: "json" }],
} as const;

const USAGE = `Usage: corosync-cpgtool [OPTION]...

Lists the process groups and their members. See corosync-cpgtool(8).

  -n       list the groups without their members
  -d CHAR  separate the fields with CHAR instead of aligning them
  -e       print names as raw bytes
  --json   print one line of JSON
  -h       print this help
`;

/** The program's input and output, which tests replace. */
export interface CpgtoolIo {
  stdout(bytes: Uint8Array): void;
  stderr(text: string): void;
  /** @throws CsError when the executive cannot be reached */
  connect(): Promise<Cluster>;
}

interface CpgtoolOptions {
  /** The field delimiter, or null for output in columns. */
  readonly delimiter: string | null;
  readonly namesOnly: boolean;
  readonly raw: boolean;
  readonly json: boolean;
}

/**
 * corosync-cpgtool: lists the groups of the cluster and their members (spec config 12.4).
 * @param args the command line after the program's name
 * @returns the exit code
 */
export async function runCpgtool(args: readonly string[], io: CpgtoolIo): Promise<number> {
  const found = getopt(PROGRAM, args, SYNTAX).options;
  const json = found.some(({ option }) => option === "json");
  let cluster: Cluster | null = null;
  try {
    const options = readOptions(found, json);
    if (options === "usage") {
      io.stdout(Buffer.from(USAGE));
      return 0;
    }
    const connected = await attempt(() => io.connect(), cannotConnect);
    cluster = connected;
    // C connects to cfg at the start, even if no addresses are needed.
    await request("The daemon's cfg service is not responding", () => connected.cfg.localNodeId());
    await print(cluster, options, io);
    return 0;
  } catch (error) {
    if (!(error instanceof ToolFailure)) throw error;
    io.stderr(errorLine(error.message));
    if (json) io.stdout(Buffer.from(error.json));
    return error.exitCode;
  } finally {
    await cluster?.close();
  }
}

/** @throws ToolFailure that begins with `what`, in place of a CsError */
function request<T>(what: string, call: () => Promise<T>): Promise<T> {
  return attempt(call, ({ code }) => `${what}: ${code}`);
}

/** @throws ToolFailure for the first invalid option */
function readOptions(found: readonly FoundOption[], json: boolean): CpgtoolOptions | "usage" {
  let delimiter: string | null = null;
  let namesOnly = false;
  let raw = false;
  for (const { option, argument, error } of found) {
    if (error !== null) throw new ToolFailure(error, "CS_ERR_INVALID_PARAM");
    if (option === "d") delimiter = argument === null || argument === "" ? delimiter : argument.slice(0, 1);
    else if (option === "n") namesOnly = true;
    else if (option === "e") raw = true;
    else if (option === "h") return "usage";
  }
  return { delimiter, namesOnly, raw, json };
}

async function print(cluster: Cluster, options: CpgtoolOptions, io: CpgtoolIo): Promise<void> {
  const groups = cluster.cpg.groups({ namesOnly: options.namesOnly })[Symbol.asyncIterator]();
  // Nothing is printed when the iteration cannot begin.
  const first = await request("Cannot list the process groups", () => groups.next());
  const entries = all(first, groups);
  if (options.json) await printJson(cluster, entries, options, io);
  else if (options.namesOnly) await printNames(entries, options, io);
  else await printMembers(cluster, entries, options, io);
}

async function* all(
  first: IteratorResult<GroupEntry, void>,
  groups: AsyncIterator<GroupEntry, void>,
): AsyncGenerator<GroupEntry, void, undefined> {
  for (let step = first; step.done !== true;) {
    yield step.value;
    step = await request("Cannot list the remaining process groups", () => groups.next());
  }
}

async function printNames(
  entries: AsyncIterable<GroupEntry>,
  options: CpgtoolOptions,
  io: CpgtoolIo,
): Promise<void> {
  for await (const { name } of entries) {
    io.stdout(printable(name, options));
    io.stdout(Buffer.from(options.delimiter ?? "\n"));
  }
  if (options.delimiter !== null) io.stdout(Buffer.from("\n"));
}

async function printMembers(
  cluster: Cluster,
  entries: AsyncIterable<GroupEntry>,
  options: CpgtoolOptions,
  io: CpgtoolIo,
): Promise<void> {
  const { delimiter } = options;
  const columns = ["PID", "Node ID"].map((title) => title.padStart(10));
  const header =
    delimiter === null ? `Group Name\t${columns.join("\t")}` : ["GRP_NAME", "PID", "NODEID"].join(delimiter);
  io.stdout(Buffer.from(`${header}\n`));
  const addresses = addressBook(cluster);
  let group: Uint8Array | null = null;
  for await (const entry of entries) {
    const { pid, nodeId } = entry;
    const name = printable(entry.name, options);
    if (delimiter !== null) {
      io.stdout(name);
      io.stdout(Buffer.from(`${delimiter}${pid}${delimiter}${nodeId}\n`));
      continue;
    }
    if (group === null || Buffer.compare(group, entry.name) !== 0) {
      group = entry.name;
      io.stdout(Buffer.concat([name, Buffer.from("\n")]));
    }
    const columns = `${String(pid).padStart(10)}\t${String(nodeId).padStart(10)}`;
    io.stdout(Buffer.from(`\t\t${columns} (${(await addresses(nodeId)).join(" ")})\n`));
  }
}

interface JsonGroup extends JsonName {
  readonly members?: {
    readonly pid: number;
    readonly nodeId: number;
    readonly addresses: readonly string[];
  }[];
}

/** Prints one JSON line with the groups in the service's order, and their members unless only names are wanted. */
async function printJson(
  cluster: Cluster,
  entries: AsyncIterable<GroupEntry>,
  options: CpgtoolOptions,
  io: CpgtoolIo,
): Promise<void> {
  const addresses = addressBook(cluster);
  const groups: JsonGroup[] = [];
  let last: Uint8Array | null = null;
  for await (const { name, pid, nodeId } of entries) {
    const isNew = last === null || Buffer.compare(last, name) !== 0;
    last = name;
    if (options.namesOnly) groups.push(jsonName(name));
    else {
      if (isNew) groups.push({ ...jsonName(name), members: [] });
      groups.at(-1)?.members?.push({ pid, nodeId, addresses: await addresses(nodeId) });
    }
  }
  io.stdout(Buffer.from(jsonLine({ groups })));
}

interface JsonName {
  /** The name, or null if it is not valid UTF-8. */
  readonly name: string | null;
  readonly nameBase64?: string;
}

/** Returns a name for JSON: unescaped if it is valid UTF-8, otherwise as base64. */
function jsonName(name: Uint8Array): JsonName {
  return isUtf8(name)
    ? { name: Buffer.from(name).toString() }
    : { name: null, nameBase64: Buffer.from(name).toString("base64") };
}

/** Returns a cached lookup of node addresses. A node that is not configured has none. */
function addressBook(cluster: Cluster): (nodeId: number) => Promise<readonly string[]> {
  const known = new Map<number, Promise<readonly string[]>>();
  return (nodeId) => {
    const asked = known.get(nodeId) ?? cluster.cfg.nodeAddresses(nodeId).catch(noAddresses);
    known.set(nodeId, asked);
    return asked;
  };
}

function noAddresses(error: unknown): readonly string[] {
  if (error instanceof CsError) return [];
  throw error;
}

/** Escapes a name for display: backslashes are doubled, and bytes other than printable ASCII become `\xNN`. */
function printable(name: Uint8Array, options: CpgtoolOptions): Uint8Array {
  if (options.raw) return name;
  const escaped = [...name].map((byte) => {
    if (byte === 0x5c) return "\\\\";
    if (byte >= 0x20 && byte < 0x7f) return String.fromCharCode(byte);
    return `\\x${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  });
  return Buffer.from(escaped.join(""));
}
