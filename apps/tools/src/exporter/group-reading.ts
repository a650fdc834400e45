import { isUtf8 } from "node:buffer";
import type { Cluster } from "@corosync/client";
import type { PageGroup, PageGroups } from "./page-state.ts";

/** The maximum number of processes read. A cluster may have tens of thousands, and each costs one request. */
export const PROCESSES_MAX = 500;

/** Reads groups and their members, up to `PROCESSES_MAX` members in total. @throws CsError */
export async function readGroups(cluster: Cluster, signal: AbortSignal): Promise<PageGroups> {
  const groups = new Map<string, PageGroup["members"][number][]>();
  let left = PROCESSES_MAX;
  for await (const { name, nodeId, pid } of cluster.cpg.groups({ signal })) {
    if (left-- === 0) return { groups: listed(groups), complete: false };
    const text = readableName(name);
    const members = groups.get(text) ?? [];
    members.push({ nodeId, pid });
    groups.set(text, members);
  }
  return { groups: listed(groups), complete: true };
}

function listed(groups: ReadonlyMap<string, PageGroup["members"]>): PageGroup[] {
  return [...groups].map(([name, members]) => ({ name, members }));
}

/**
 * Returns a name as text, with `\xNN` for bytes that are not valid text and for invisible characters, such as control
 * characters and bidirectional overrides.
 */
export function readableName(name: Uint8Array): string {
  const hex = (bytes: Uint8Array) =>
    [...bytes].map((byte) => `\\x${byte.toString(16).toUpperCase().padStart(2, "0")}`).join("");
  if (!isUtf8(name))
    return [...name]
      .map((byte) => (isPrintable(byte) ? String.fromCharCode(byte) : hex(Uint8Array.of(byte))))
      .join("");
  return Buffer.from(name)
    .toString()
    .replace(/[\p{C}\p{Zl}\p{Zp}\\]/gu, (character) =>
      character === "\\" ? "\\\\" : hex(Buffer.from(character)),
    );
}

function isPrintable(byte: number): boolean {
  return byte >= 0x20 && byte < 0x7f && byte !== 0x5c;
}
