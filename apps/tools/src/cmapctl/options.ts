import type { CmapMapName } from "@corosync/client/internal";
import type { CommandLine } from "@corosync/support";
import { ToolFailure } from "../tool-failure.ts";

export type Action =
  "list" | "get" | "set" | "delete" | "deletePrefix" | "load" | "track" | "trackPrefix" | "clear";

/** The action that the command line asks for. */
export interface CmapctlCommand {
  readonly action: Action;
  readonly map: CmapMapName;
  readonly binary: boolean;
  readonly quiet: boolean;
  readonly json: boolean;
  /** The file of `-p`, or the subject of `-C`. */
  readonly argument: string;
  readonly args: readonly string[];
}

export const USAGE = `Usage: corosync-cmapctl [OPTION]... [PREFIX]...

Lists this node's keys, or those with a given prefix. See corosync-cmapctl(8).

  -g KEY...          print these keys
  -s KEY TYPE VALUE  set a key; TYPE is i8, u8, i16, u16, i32, u32, i64, u64,
                     flt, dbl, str, or bin with a file as VALUE (- for stdin)
  -d KEY...          delete these keys
  -D PREFIX...       delete the keys under these prefixes
  -p FILE            apply each line of FILE: "KEY TYPE VALUE" sets,
                     "^KEY" and "^^PREFIX" delete
  -t KEY...          print each change of these keys
  -T PREFIX...       print each change under these prefixes
  -C GROUP           reset statistics: knet, totem, ipc, schedmiss or all
  -m MAP             use icmap, the configuration (default), or stats
  -b                 print the bytes of binary values
  -q                 print values without their keys and types
  --json             print one JSON object per line
  -h                 print this help
`;

export const SYNTAX = {
  short: "m:hgsdDtTbqp:C:",
  long: [{ name: "json", argument: "none", result: "json" }],
} as const;
const ACTIONS: Readonly<Record<string, Action>> = {
  g: "get",
  s: "set",
  d: "delete",
  D: "deletePrefix",
  t: "track",
  T: "trackPrefix",
};
const MAPS: Readonly<Record<string, CmapMapName>> = { default: "icmap", icmap: "icmap", stats: "stats" };
const SUBJECTS: readonly string[] = ["knet", "totem", "ipc", "schedmiss", "all"];
const WITHOUT_KEYS: readonly Action[] = ["list", "load", "clear"];

/** Reads the command line as the C program does. @throws ToolFailure for the first fault */
export function readCommand({ options, operands }: CommandLine): CmapctlCommand | "usage" {
  let action: Action = "list";
  let map: CmapMapName = "icmap";
  let argument = "";
  const flags = { b: false, q: false, json: false };
  for (const { option, argument: value, error } of options) {
    if (error !== null) throw failed(error);
    if (option === "h") return "usage";
    if (option === "b" || option === "q" || option === "json") flags[option] = true;
    else if (option === "m") {
      const name = value ?? "";
      if (!Object.hasOwn(MAPS, name)) throw failed(`-m must be icmap, default or stats, but is "${name}"`);
      map = MAPS[name]!;
    } else if (option === "p") [action, argument] = ["load", value ?? ""];
    else if (option === "C") {
      if (!SUBJECTS.includes(value ?? ""))
        throw failed(`-C must be one of ${SUBJECTS.join(", ")}, but is "${value}"`);
      [action, argument, map] = ["clear", value ?? "", "stats"];
    } else action = ACTIONS[option]!;
  }
  if (operands.length === 0 && !WITHOUT_KEYS.includes(action))
    throw failed("No key was given. Name at least one key after the options.");
  return { action, map, binary: flags.b, quiet: flags.q, json: flags.json, argument, args: operands };
}

function failed(text: string): ToolFailure {
  return new ToolFailure(text, "CS_ERR_INVALID_PARAM");
}
