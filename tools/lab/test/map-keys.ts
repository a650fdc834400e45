import { expect } from "vitest";
import type { DaemonKind, Host } from "../src/index.ts";
import type { InteropCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

/** Runs corosync-cmapctl on a host. */
export function cmapctl(host: Host, kind: DaemonKind, ...args: string[]): Promise<string> {
  return host.run([...toolCommand(kind, "corosync-cmapctl"), ...args]);
}

/** Keys with their types and values as the tool prints them: "totem.token" and "(u32) = 1000". */
export async function keysOf(host: Host, kind: DaemonKind, ...args: string[]): Promise<Map<string, string>> {
  const lines = (await cmapctl(host, kind, ...args)).split("\n").filter((line) => line !== "");
  return new Map(
    lines.map((line) => {
      const [, key, rest] = /^(\S+) (\(.*)$/.exec(line)!;
      return [key!, rest!];
    }),
  );
}

/** Matches keys from the file, keys derived from them, and the status of the last reload. */
const OF_THE_FILE = /^(runtime\.config|totem|quorum|nodelist|logging|config)\./;

/** Keys that differ even between nodes with the same file. */
const NOT_SHARED: readonly string[] = [
  // The node's own position in the nodelist.
  "nodelist.local_node_pos",
  // The node's own addresses, which are added at startup. C loses them on the first reload.
  "totem.interface.0.bindnetaddr",
  "totem.interface.1.bindnetaddr",
  // C shows the ports of knet only since 3.1.10.
  "runtime.config.totem.interface.0.mcastport",
  "runtime.config.totem.interface.1.mcastport",
];

/** On a reload, C derives these keys from the previous token timeout. */
export const LATE_IN_C: readonly string[] = [
  "runtime.config.totem.interface.0.knet_ping_interval",
  "runtime.config.totem.interface.0.knet_ping_timeout",
];

/**
 * Compares all keys that come from the file, between all nodes of both kinds.
 * @param besides further keys to leave out
 * @returns what they share: types and values by key
 */
export async function expectSameKeys(
  cluster: InteropCluster,
  besides: readonly string[] = [],
): Promise<Readonly<Record<string, string>>> {
  const left = [...NOT_SHARED, ...besides];
  const maps = await Promise.all(
    cluster.numbers.map(async (number) => {
      const keys = await keysOf(cluster.lab.host(number), cluster.mix[number - 1]!);
      return Object.fromEntries([...keys].filter(([key]) => OF_THE_FILE.test(key) && !left.includes(key)));
    }),
  );
  for (const [index, keys] of maps.entries())
    expect({ host: index + 1, ...keys }).toEqual({ host: index + 1, ...maps[0] });
  return maps[0]!;
}
