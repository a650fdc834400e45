import type { CmapMapName } from "@corosync/client/internal";
import type { CommandLine } from "@corosync/support";
import { ToolFailure } from "../tool-failure.ts";

export type Action =
  | "list"
  | "get"
  | "set"
  | "delete"
  | "deletePrefix"
  | "load"
  | "track"
  | "trackPrefix"
  | "clear";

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
      if (!Object.hasOwn(MAPS, name)) throw failed("invalid map name, must be 'default', 'icmap' or 'stats'");
      map = MAPS[name]!;
    } else if (option === "p") [action, argument] = ["load", value ?? ""];
    else if (option === "C") {
      if (!SUBJECTS.includes(value ?? ""))
        throw failed("argument to -C should be 'knet', 'totem', 'ipc', 'schedmiss' or 'all'");
      [action, argument, map] = ["clear", value ?? "", "stats"];
    } else action = ACTIONS[option]!;
  }
  if (operands.length === 0 && !WITHOUT_KEYS.includes(action)) throw failed("Expected key after options");
  return { action, map, binary: flags.b, quiet: flags.q, json: flags.json, argument, args: operands };
}

function failed(text: string): ToolFailure {
  return new ToolFailure(text, "CS_ERR_INVALID_PARAM");
}
