import { ConfigError, type ConfigMap } from "@corosync/config";
import {
  catalogueKey,
  filePath,
  KEY_CHARACTERS_MIN,
  parseConfiguration,
  shownValue,
  withoutSecret,
} from "@corosync/config/internal";
import { nodeKey } from "@corosync/icmap";
import { NODE_PREFIX, parseNodeKey, plainValue } from "@corosync/icmap/internal";
import { type StructuredPatchHunk, structuredPatch } from "diff";
import { ChangeError } from "./change-error.ts";

/** One difference between two configurations. */
export interface SettingChange {
  /** The key in the map, or for a node `nodelist.node.ID` with or without the name of a key. */
  readonly key: string;
  /** Null if the key or node is added, or is removed. The cluster's key is shown as `(hidden)`. */
  readonly before: string | null;
  readonly after: string | null;
  readonly meaning: string | null;
}

const CONTEXT_LINES = 2;
/** The search for the shortest difference takes a time that grows with the square of the number of changed lines. */
const SEARCHED_LINES_MAX = 2000;
/** The keys that the command maintains itself. They appear only among the changed lines. */
const BOOKKEEPING_KEYS: readonly string[] = ["totem.config_version", "nodelist.highest_nodeid"];
/** The daemons look up users and groups. Here each name only needs a number of its own. */
const accountIds = new Map<string, number>();
function accountId(name: string): number {
  if (!accountIds.has(name)) accountIds.set(name, 0xf000_0000 + accountIds.size);
  return accountIds.get(name)!;
}

/** Parses a corosync.conf without evaluating it. @throws ChangeError `invalid` for an error of syntax */
export function parseText(text: string): ConfigMap {
  const main = { path: "corosync.conf", content: Buffer.from(text) };
  try {
    return parseConfiguration({ main, uidgid: [] }, { userId: accountId, groupId: accountId });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const advice = 'Run "corosync -t --explain -c FILE" to see all errors.';
    throw new ChangeError("invalid", `The new file is not valid: ${error.message}\n${advice}`, {
      cause: error,
    });
  }
}

/** The values of other programs' settings must be reviewed too, so they are hidden only if a key would fit in them. */
function withoutClusterKey(line: string): string {
  const canHoldKey = /^\s*key\s*:/.test(line) || line.length >= KEY_CHARACTERS_MIN;
  return canHoldKey ? withoutSecret(line) : line;
}

/** Returns the changed lines in the unified format, without the cluster's key. */
export function textDifference(before: string, after: string): string {
  const options = { context: CONTEXT_LINES, maxEditLength: SEARCHED_LINES_MAX };
  const hunks = structuredPatch("", "", before, after, "", "", options)?.hunks ?? [
    replacement(before, after),
  ];
  const lines = hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines: changed }) => [
    `@@ -${oldStart},${oldLines} +${newStart},${newLines} @@`,
    ...changed.map((line) => line[0] + withoutClusterKey(line.slice(1))),
  ]);
  return lines.map((line) => `${line}\n`).join("");
}

/** Returns a hunk that removes all old lines, and adds all new ones. */
function replacement(before: string, after: string): StructuredPatchHunk {
  const marked = (mark: string, text: string) =>
    text
      .replace(/\n$/, "")
      .split("\n")
      .map((line) => mark + line);
  const [removed, added] = [marked("-", before), marked("+", after)];
  return {
    oldStart: 1,
    oldLines: removed.length,
    newStart: 1,
    newLines: added.length,
    lines: [...removed, ...added],
  };
}

/** Compares two configurations. Nodes are matched by their ids, whatever their positions. */
export function settingChanges(before: ConfigMap, after: ConfigMap): readonly SettingChange[] {
  const [old, next] = [settings(before), settings(after)];
  const keys = [...new Set([...old.keys(), ...next.keys()])].sort();
  const nodes = keys.filter((key) => isNode(key) && old.has(key) !== next.has(key));
  const isChanged = (key: string) =>
    isNode(key)
      ? nodes.includes(key)
      : old.get(key) !== next.get(key) && !nodes.some((node) => key.startsWith(`${node}.`));
  return keys
    .filter((key) => !BOOKKEEPING_KEYS.includes(key) && isChanged(key))
    .map((key) => {
      const shown = (value: string | undefined) => (value === undefined ? null : shownValue(key, value));
      const meaning = catalogueKey(filePath(key))?.meaning ?? null;
      return { key, before: shown(old.get(key)), after: shown(next.get(key)), meaning };
    });
}

/** Whether the key of a change stands for a whole node, whose value is its name. */
export function isNode(key: string): boolean {
  return /^nodelist\.node\.\d+$/.test(key);
}

function settings(map: ConfigMap): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const [key, value] of map) {
    const text = String(plainValue(value));
    const { position, name } = parseNodeKey(key) ?? {};
    const [, kind, id] = /^uidgid\.config\.(\w+)\.(\d+)$/.exec(key) ?? [];
    if (position !== undefined) {
      const own = (one: string) => map.string(nodeKey(position, one));
      const node = `${NODE_PREFIX}${map.number(nodeKey(position, "nodeid"), "u32") ?? position}`;
      found.set(node, own("name") ?? own("ring0_addr") ?? "").set(`${node}.${name}`, text);
    } else if (kind !== undefined) {
      const account = [...accountIds].find(([, number]) => number === Number(id))?.[0] ?? id;
      found.set(`uidgid.${kind}.${account}`, "may connect");
    } else found.set(key, text);
  }
  return found;
}
