import { EXTRA_INFORMATION_MAX_BYTES } from "@corosync/client/internal";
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
    | "watch"
    | "list"
    | "history"
    | "setVotes"
    | "setExpected"
    | "setExtraInformation"
    | "unregisterDevice";
  /** Whether `watch` reports the quorum. */
  readonly watchesQuorum: boolean;
  /** Whether `watch` reports the extra information of quorum devices. */
  readonly watchesExtraInformation: boolean;
  /** The bytes for `setExtraInformation`. No bytes withdraw the information. */
  readonly extraInformation: Uint8Array;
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

const USAGE = `Usage: ${PROGRAM} [OPTION]...

Shows and changes votes and quorum. See corosync-quorumtool(8).

  -s         show the quorum, the votes and the members (default)
  -m         like -s, and again after each change
  -W q|x|qx  print a line for each change of the quorum (q), or of a quorum device's extra information (x)
  -l         show only the members
  --history  show when and why the members changed
  -a         name each member on all of its links
  -i         print addresses, and look up no names
  -H         print node ids as hexadecimal numbers
  -o a|i|n   sort the members by address (default), id or name
  -p         always print the Qdevice column, for scripts
  --json     print one line of JSON; with -m and -W, one for each change
  -X TEXT    set the extra information of this node's quorum device
  -C         clear that information
  -V         print the version
  -h         print this help

The following options need corosync_votequorum, and can make two partitions quorate at once:

  -e VOTES   set the cluster's expected votes
  -v VOTES   set this node's votes
  -n NODE    with -v: set the votes of the node with this id instead
  -f         unregister the quorum device
`;

/** Parses the options in order. If several select a command, the last one wins. */
export function readQuorumtoolOptions(
  args: readonly string[],
  version: string,
): QuorumtoolOptions | QuorumtoolEnd {
  const options: { -readonly [K in keyof QuorumtoolOptions]: QuorumtoolOptions[K] } = {
    command: "status",
    watchesQuorum: false,
    watchesExtraInformation: false,
    extraInformation: new Uint8Array(0),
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
    short: "VHaslpmfe:v:hin:o:W:X:C",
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
  else if (option === "W") return applyWatch(options, argument);
  else if (option === "X") return applyExtraInformation(options, Buffer.from(`${argument}\0`));
  else if (option === "C") return applyExtraInformation(options, new Uint8Array(0));
  else return applyValue(options, option, argument);
  return null;
}

/** As in C, the letters of several `-W` add up, and letters other than `q` or `x` are ignored. */
function applyWatch(options: Writable, argument: string): QuorumtoolEnd | null {
  options.command = "watch";
  options.watchesQuorum ||= argument.includes("q");
  options.watchesExtraInformation ||= argument.includes("x");
  if (options.watchesQuorum || options.watchesExtraInformation) return null;
  return refused(`-W must be q (quorum), x (extra information) or qx, but is "${argument}"`);
}

/** @param information for `-X`, the text with a final NUL */
function applyExtraInformation(options: Writable, information: Uint8Array): QuorumtoolEnd | null {
  if (information.length > EXTRA_INFORMATION_MAX_BYTES)
    return refused(
      `-X must have at most ${EXTRA_INFORMATION_MAX_BYTES - 1} bytes, but has ${information.length - 1}`,
    );
  options.command = "setExtraInformation";
  options.extraInformation = information;
  return null;
}

function applyValue(options: Writable, option: string, argument: string): QuorumtoolEnd | null {
  if (option === "o") {
    const order = Object.hasOwn(ORDERS, argument) ? ORDERS[argument] : undefined;
    if (order === undefined)
      return refused(`-o must be a (address), i (id) or n (name), but is "${argument}"`);
    options.order = order;
  } else if (option === "e") {
    const votes = wholeNumber(argument, 1, MAX_I32);
    if (votes === null) return refused(`-e must be between 1 and ${MAX_I32}, but is "${argument}"`);
    options.votes = votes;
    options.command = "setExpected";
  } else if (option === "v") {
    const votes = wholeNumber(argument, 0, MAX_I32);
    if (votes === null) return refused(`-v must be between 0 and ${MAX_I32}, but is "${argument}"`);
    options.votes = votes;
    options.command = "setVotes";
  } else {
    options.nodeId = wholeNumber(argument, 1, MAX_U32);
    if (options.nodeId === null)
      return refused(`-n must be a node id between 1 and ${MAX_U32}, but is "${argument}"`);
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
