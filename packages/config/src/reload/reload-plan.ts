import type { Icmap, IcmapValue } from "@corosync/icmap";
import type { ConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import type { RingMember } from "../evaluation/ring-options.ts";
import { evaluateReload, type ReloadEvaluation, type ReloadStage } from "./evaluate-reload.ts";
import { CRYPTO_KEYS, fixedKeys, restoreKeys, restorePorts } from "./fixed-keys.ts";
import type { ReloadBehaviour } from "./reload-behaviour.ts";
import { addressChanges, withOwnAddresses } from "./running-addresses.ts";

/** Keys with these prefixes are deleted, in this order, if the file no longer has them (spec config 8, step 5). */
const SECTION_PREFIXES: readonly string[] = [
  "logging.",
  "totem.",
  "nodelist.",
  "quorum.",
  "uidgid.config.",
  "nozzle.",
];
const PING_PREFIX = "runtime.config.totem.interface.";

/** The changes that a reload is about to make to the map of a running node. */
export interface ReloadPlan {
  /** Keys to delete, in order. */
  readonly deletions: readonly string[];
  /** Keys of the file whose change has to wait for a restart. */
  readonly fixed: readonly string[];
  /** Keys to set, in order; many of them have their value already. */
  readonly values: readonly (readonly [key: string, value: IcmapValue])[];
  /** The configuration that follows, or the reason why there is none. */
  readonly outcome: Planned | Refused;
}

/** A configuration that the node can switch to. */
export interface Planned {
  readonly configuration: Configuration;
  /** The reason why the previous log settings are kept, or null if the new ones apply. */
  readonly loggingError: string | null;
}

/** The reason why the node cannot use the file. */
export interface Refused {
  readonly configuration: null;
  readonly stage: ReloadStage;
  readonly reason: string;
  /** Changes of addresses, which the ring logs first. */
  readonly addressChanges?: readonly string[];
  /** How to make the change instead, if the file itself is valid. */
  readonly remedy?: string;
}

/** The input of a plan. */
export interface ReloadInput {
  /** The map of the node as it is. */
  readonly live: Icmap;
  readonly running: Configuration;
  /** The members of the ring, with the addresses that their names have now. */
  readonly members: readonly RingMember[];
  /** The keys of the files as they are now. */
  readonly files: ConfigMap;
  readonly environment: ConfigEnvironment;
  readonly behaviour: ReloadBehaviour;
}

/** Compares the files with the running configuration, without changing anything. */
export function planReload(input: ReloadInput): ReloadPlan {
  const fixed = fixedKeys(input.running, input.files);
  const plan = planWith(input, fixed);
  const { configuration } = plan.outcome;
  // udp and udpu cannot turn encryption on or off at run time: the ring would have to accept both kinds of packets.
  const switches = configuration !== null && encrypted(configuration) !== encrypted(input.running);
  return switches && configuration.transport !== "knet" ? planWith(input, [...fixed, ...CRYPTO_KEYS]) : plan;
}

function encrypted({ crypto }: Configuration): boolean {
  return crypto.keySource.from !== "none";
}

/** Plans a reload in which the keys in `fixed` keep their running values. */
function planWith(input: ReloadInput, fixed: readonly string[]): ReloadPlan {
  const { files, running, behaviour } = input;
  const environment = withOwnAddresses(input.environment, running);
  const evaluated = files.copy();
  const restored = [
    ...new Set([...restoreKeys(evaluated, running.cmap, fixed), ...restorePorts(evaluated, running)]),
  ];
  const pingTokenTimeoutMs = behaviour.pingTimesFromNewToken ? undefined : running.totem.tokenTimeoutMs;
  const evaluation = evaluateReload(evaluated, environment, running, pingTokenTimeoutMs);
  const outcome = outcomeOf(input, evaluation);
  const isDerivedInterfaceKey = (key: string) =>
    key.startsWith("totem.interface.") && evaluated.get(key) !== undefined;
  // Whether a key stays in the map of the node.
  const kept = (key: string) =>
    files.get(key) !== undefined || (behaviour.keepsInterfaceKeys && isDerivedInterfaceKey(key));
  // The ping times and the port of a removed link are under none of the prefixes that are checked for deleted keys.
  const pingKeys = behaviour.keepsInterfaceKeys ? [...input.live.keys(PING_PREFIX)] : [];
  const ofRemovedLinks = pingKeys.filter((key) => evaluated.get(key) === undefined);
  return {
    deletions: [...deletions(input.live, kept), ...deletionsElsewhere(input), ...ofRemovedLinks],
    fixed: restored.filter((key) => behaviour.reportsUnapplied || files.get(key) !== undefined),
    values: outcome.configuration === null ? [] : values(evaluated, new Set(restored), kept),
    outcome,
  };
}

function outcomeOf({ running, members }: ReloadInput, evaluation: ReloadEvaluation): Planned | Refused {
  if (evaluation.configuration === null) {
    const { stage, error } = evaluation;
    return { configuration: null, stage, reason: error.message };
  }
  const { configuration, loggingError } = evaluation;
  const { changes, nodeIds } = addressChanges(running, members, configuration);
  if (changes.length > 0) {
    const reason = "The addresses and the transport of a link cannot change while it is in use";
    const remedy =
      nodeIds.size === 1 && members.length > 1
        ? `To change the address of node ${[...nodeIds]}, stop that node, remove it from the nodelist of the other nodes and reload; then add the node with its new address, reload again and start the node`
        : "If another link works, remove this link and reload, then add it and reload again. Otherwise stop all nodes before you start any of them with the new file";
    return { configuration: null, stage: "interfaces", reason, addressChanges: changes, remedy };
  }
  const reason = identityChange(running, configuration);
  if (reason !== null) return { configuration: null, stage: "validation", reason };
  return { configuration, loggingError: loggingError?.message ?? null };
}

/** Detects a change of the node's identity or sockets, which a running ring cannot handle. */
function identityChange(running: Configuration, next: Configuration): string | null {
  if (next.membersListed !== running.membersListed) {
    return "A nodelist cannot be added or removed while the daemon is running";
  }
  if (running.transport !== "knet" && next.links[0]?.linkNumber !== running.links[0]?.linkNumber)
    return `The link number of transport ${running.transport} cannot change while the daemon is running`;
  if (next.nodeId === running.nodeId) return null;
  return `The nodeid of this node cannot change from ${running.nodeId} to ${next.nodeId} while the daemon is running`;
}

function deletions(live: Icmap, kept: (key: string) => boolean): string[] {
  return SECTION_PREFIXES.flatMap((prefix) => [...live.keys(prefix)].filter((key) => !kept(key)));
}

/** Returns the keys that were removed from the file in sections that C does not check. */
function deletionsElsewhere({ files, running, live }: ReloadInput): string[] {
  const { cmap } = running;
  return cmap.keys().filter((key) => {
    if (cmap.position(key) === undefined || files.get(key) !== undefined || !live.has(key)) return false;
    return !SECTION_PREFIXES.some((prefix) => key.startsWith(prefix));
  });
}

/** Ping times come first, because C sets them separately. All values then follow in key order. */
function values(
  evaluated: ConfigMap,
  restored: ReadonlySet<string>,
  kept: (key: string) => boolean,
): ReloadPlan["values"] {
  const found: [key: string, value: IcmapValue][] = [];
  for (const key of [...pingKeysInOrder(evaluated), ...evaluated.keys()]) {
    const isDropped = key.startsWith("totem.interface.") && !kept(key);
    if (restored.has(key) || isDropped) continue;
    const value = evaluated.get(key);
    if (value !== undefined) found.push([key, value]);
  }
  return found;
}

/** Returns the keys of the ping times by link, each link's timeout before its interval. */
function pingKeysInOrder(evaluated: ConfigMap): readonly string[] {
  const link = (key: string) => Number(key.slice(PING_PREFIX.length).split(".")[0]);
  // The map has the interval first. The sort is stable, so it keeps the reversed order within a link.
  const reversed = evaluated.keysUnder(PING_PREFIX).toReversed();
  return reversed.toSorted((a, b) => link(a) - link(b));
}
