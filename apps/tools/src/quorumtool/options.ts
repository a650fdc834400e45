import { getopt } from "@corosync/support";
import { ToolFailure } from "../tool-failure.ts";

const PROGRAM = "corosync-quorumtool";
const MAX_I32 = 0x7fff_ffff;
const MAX_U32 = 0xffff_ffff;

/** The command line of corosync-quorumtool (spec config 12.3). */
export interface QuorumtoolOptions {
  readonly command:
    | "status"
    | "monitor"
    | "list"
    | "history"
    | "setVotes"
    | "setExpected"
    | "unregisterDevice";
  /** New votes, or new expected votes. */
  readonly votes: number;
  /** The node for `setVotes`, or null for the local node. */
  readonly nodeId: number | null;
  readonly allAddresses: boolean;
  /** Whether to print the quorum device column even when there is no device. */
  readonly machineReadable: boolean;
  readonly hexadecimal: boolean;
  readonly numericAddresses: boolean;
  readonly order: "address" | "name" | "nodeId";
  readonly json: boolean;
}

/** The result of a command line that only prints something and exits. */
export interface QuorumtoolEnd {
  readonly stdout: string;
  /** The fault in the options; null when they are right. */
  readonly failure: ToolFailure | null;
}

const USAGE = `usage: 
${PROGRAM} <options>

  options:

  -s             show quorum status
  -m             constantly monitor quorum status
  -l             list nodes
  -a             show all names or addresses for each node
  -p             when used with -s or -l, generates machine parsable output
  -v <votes>     change the number of votes for a node (*)
  -n <nodeid>    optional nodeid of node for -v
  -e <expected>  change expected votes for the cluster (*)
  -H             show nodeids in hexadecimal rather than decimal
  -i             show node IP addresses instead of the resolved name
  -o <a|n|i>     order by [a] IP address (default), [n] name, [i] nodeid
  -f             forcefully unregister a quorum device *DANGEROUS* (*)
  -h             show this help text
  -V             show version and exit
  --history      show when and why the members changed
  --json         print one line of JSON; one for each change with -m

  (*) Starred items only work if votequorum is the quorum provider for corosync

`;

/** Parses the options in order. If several select a command, the last one wins. */
export function readQuorumtoolOptions(
  args: readonly string[],
  version: string,
): QuorumtoolOptions | QuorumtoolEnd {
  const options: { -readonly [K in keyof QuorumtoolOptions]: QuorumtoolOptions[K] } = {
    command: "status",
    votes: 0,
    nodeId: null,
    allAddresses: false,
    machineReadable: false,
    hexadecimal: false,
    numericAddresses: false,
    order: "address",
    json: false,
  };
  const syntax = {
    short: "VHaslpmfe:v:hin:o:",
    long: ["history", "json"].map((name) => ({ name, argument: "none" as const, result: name })),
  };
  const found = getopt(PROGRAM, args, syntax).options;
  const json = found.some(({ option }) => option === "json");
  for (const { option, argument, error } of found) {
    const end = error !== null ? refused(error, USAGE) : apply(options, option, argument ?? "", version);
    if (end === null) continue;
    return end.failure !== null && json ? { ...end, stdout: end.failure.json } : end;
  }
  return options;
}

type Writable = { -readonly [K in keyof QuorumtoolOptions]: QuorumtoolOptions[K] };

const COMMANDS: Readonly<Record<string, QuorumtoolOptions["command"]>> = {
  f: "unregisterDevice",
  s: "status",
  m: "monitor",
  l: "list",
  history: "history",
};
const ORDERS: Readonly<Record<string, QuorumtoolOptions["order"]>> = { a: "address", i: "nodeId", n: "name" };

/** @returns the final output if the option ends the program, otherwise null */
function apply(options: Writable, option: string, argument: string, version: string): QuorumtoolEnd | null {
  const command = COMMANDS[option];
  if (command !== undefined) options.command = command;
  else if (option === "a") options.allAddresses = true;
  else if (option === "i") options.numericAddresses = true;
  else if (option === "H") options.hexadecimal = true;
  else if (option === "p") options.machineReadable = true;
  else if (option === "json") options.json = true;
  else if (option === "V") return { stdout: `${PROGRAM} version: ${version}\n`, failure: null };
  else if (option === "h") return { stdout: USAGE, failure: null };
  else return applyValue(options, option, argument);
  return null;
}

function applyValue(options: Writable, option: string, argument: string): QuorumtoolEnd | null {
  if (option === "o") {
    const order = Object.hasOwn(ORDERS, argument) ? ORDERS[argument] : undefined;
    if (order === undefined)
      return refused("Invalid ordering option. valid orders are a(address), i(node ID) or n(name)");
    options.order = order;
  } else if (option === "e") {
    const votes = wholeNumber(argument, 1, MAX_I32);
    if (votes === null) return refused("New expected votes value was not valid, try a positive number");
    options.votes = votes;
    options.command = "setExpected";
  } else if (option === "v") {
    const votes = wholeNumber(argument, 0, MAX_I32);
    if (votes === null) return refused("New votes value was not valid, try a positive number or zero");
    options.votes = votes;
    options.command = "setVotes";
  } else {
    options.nodeId = wholeNumber(argument, 1, MAX_U32);
    if (options.nodeId === null) return refused("The nodeid was not valid, try a positive number");
  }
  return null;
}

function refused(message: string, stdout = ""): QuorumtoolEnd {
  return { stdout, failure: new ToolFailure(message, "CS_ERR_INVALID_PARAM") };
}

/** Parses a decimal number like C's strtoll, with no trailing text. Returns null if it is invalid or out of range. */
function wholeNumber(text: string, minimum: number, maximum: number): number | null {
  if (!/^\s*[+-]?\d+$/.test(text)) return null;
  const number = Number(text);
  return number >= minimum && number <= maximum ? number : null;
}
