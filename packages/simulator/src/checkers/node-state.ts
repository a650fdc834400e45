import type { Icmap } from "@corosync/icmap";
import type { SimulatedNode } from "../node/simulated-node.ts";

/** Keys of a configuration, and those that follow from it. */
const CONFIGURATION_PREFIXES = [
  "totem.",
  "nodelist.",
  "quorum.",
  "logging.",
  "system.",
  "uidgid.",
  "runtime.config.",
];
/** The keys in which votequorum shows its state. */
const VOTE_PREFIX = "runtime.votequorum.";
/** The keys in which the monitors and the watchdog show their state. */
const RESOURCE_PREFIX = "resources.";
/** Times of the last measurement differ from run to run. A zero means that nothing is measured. */
const MEASURED = /(?<=\.last_updated u64 )(?!0+$).*/;

/** As in C, a reload writes some zeros that a start does not write. They count as absent. */
const ZERO = /^\S+ u\d+ 0+$/;
/** These keys describe the last quorate membership, so they depend on history and not on the configuration. */
const PAST = /^\S+\.(lowest|highest)_node_id /;

/** Returns the configuration in a map, with one line for each key. */
export function configurationKeys(map: Icmap): readonly string[] {
  return CONFIGURATION_PREFIXES.flatMap((prefix) => lines(map, prefix));
}

/**
 * Returns the state of a node that follows from its configuration, with one line for each key or value. It covers the
 * map, votequorum, the monitors, the watchdog and the settings of the ring.
 */
export function nodeState({ daemon }: SimulatedNode): readonly string[] {
  const { executive, votequorum, ringConfig } = daemon;
  const { map } = executive;
  const { quorate, view } = executive.quorum;
  // votequorum remembers former members, even those that have been removed from the nodelist.
  const votes = { ...votequorum.view, knownNodes: undefined };
  return [
    ...configurationKeys(map),
    ...lines(map, VOTE_PREFIX).filter((line) => !ZERO.test(line) && !PAST.test(line)),
    ...lines(map, RESOURCE_PREFIX).map((line) => line.replace(MEASURED, "of late")),
    ...Object.entries(ringConfig).map(([name, value]) => `ring ${name} ${value}`),
    `quorate ${quorate} ${view}`,
    `votes ${JSON.stringify(votes)}`,
  ];
}

/** The first lines in which two states differ; empty when they are the same. */
export function differences(a: readonly string[], b: readonly string[]): string {
  const [inA, inB] = [new Set(a), new Set(b)];
  const missing = a.filter((line) => !inB.has(line)).map((line) => `- ${line}`);
  const extra = b.filter((line) => !inA.has(line)).map((line) => `+ ${line}`);
  return [...missing, ...extra].slice(0, 6).join(", ");
}

function lines(map: Icmap, prefix: string): readonly string[] {
  return [...map.keys(prefix)].map((key) => {
    const { type, bytes } = map.get(key)!;
    const text = type === "str" ? Buffer.from(bytes).toString("latin1") : Buffer.from(bytes).toString("hex");
    return `${key} ${type} ${text}`;
  });
}
