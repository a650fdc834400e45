import { nodeKey } from "@corosync/icmap";
import { invariantViolated } from "@corosync/support";
import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { ConfigError } from "../config-error.ts";
import type { ConfigMap } from "../config-map.ts";
import { byteOrderMarkWarnings } from "../warnings/byte-order-marks.ts";
import { hiddenLineWarnings, withHiddenLines } from "../warnings/hidden-lines.ts";
import { ineffectiveSettingWarnings } from "../warnings/ineffective-settings.ts";
import { misreadValueMessages } from "../warnings/misread-values.ts";
import { riskySettings } from "../warnings/risky-settings.ts";
import { unusedKeys, unusedKeyWarnings } from "../warnings/unused-keys.ts";
import { weakKey } from "../warnings/weak-key.ts";
import { findBindAddress } from "./addresses/bind-address.ts";
import type { IpAddress } from "./addresses/ip-address.ts";
import type { Configuration, ConfiguredMember, LinkSettings, MulticastSettings } from "./configuration.ts";
import type { ConfigEnvironment } from "./environment.ts";
import { type LogSettings, readLogging } from "./logging.ts";
import {
  checkStateDirectory,
  readStateDirectory,
  readSystem,
  type SystemSettings,
} from "./system-settings.ts";
import { readTotem, type TotemReading } from "./totem/read-totem.ts";
import type { Link, TotemDraft } from "./totem/totem-draft.ts";
import { downPingIntervalMs } from "./totem/totem-timers.ts";
import { validateTotem } from "./totem/totem-validation.ts";
import { totemWarnings } from "./totem/totem-warnings.ts";

const NO_CONFIG_VERSION = 0n;
const NO_DSCP = 0;

/** Options that control how strictly a parsed configuration is validated. */
export interface EvaluationOptions {
  /** If true, skips the checks that the daemon makes only at startup, as `corosync -t` does. Defaults to false. */
  readonly testOnly?: boolean;
  /**
   * If true, relaxes two checks, as the daemon does when it starts:
   *
   * - The host name of another node need not resolve, provided that the node has a `nodeid` and the transport is not
   *   udp. That member's `address` is then null.
   * - The local node may be identified by its address on any link, not only on link 0.
   *
   * Defaults to false, which makes both cases errors, as in C Corosync.
   */
  readonly allowUnresolved?: boolean;
}

/**
 * The result of `loadConfig`: either a valid configuration, or the first error together with the log settings and
 * warnings that were read before the error occurred.
 */
export type Evaluation =
  | { readonly configuration: Configuration; readonly error: null }
  | {
      readonly configuration: null;
      readonly error: ConfigError;
      /** The log settings with which to report the error. Null if the error occurred before or while they were read. */
      readonly logging: LogSettings | null;
      /** Warnings that the daemon logs before the error, under the subsystem MAIN. */
      readonly warnings: readonly string[];
    };

/**
 * Turns the keys of the files into a configuration, step by step as the C daemon does (spec config 3.1), and stops at
 * the first error.
 * @param map receives the keys that evaluation derives
 */
export function evaluate(
  map: ConfigMap,
  environment: ConfigEnvironment,
  { testOnly = false, allowUnresolved = false }: EvaluationOptions = {},
): Evaluation {
  let logging: LogSettings | null = null;
  let warnings: readonly string[] = [];
  try {
    logging = readLogging(map, environment);
    const stateDirectory = readStateDirectory(map, environment);
    checkStateDirectory(stateDirectory, environment);
    const reading = readTotem(map, environment, stateDirectory, allowUnresolved);
    warnings = readingWarnings(reading.draft);
    validateTotem(reading.draft, reading.totem);
    const system = readSystem(map, environment, testOnly);
    return { configuration: assembleConfiguration(reading, logging, system, warnings), error: null };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { configuration: null, error: withHiddenLines(error, map), logging, warnings };
  }
}

/** Returns the warnings that `corosync -t` prints too. */
export function readingWarnings({ map, warnings }: TotemDraft): readonly string[] {
  return [...byteOrderMarkWarnings(map), ...totemWarnings(warnings).map(({ text }) => text)];
}

/** Puts the results of an evaluation's parts together. */
export function assembleConfiguration(
  { draft, crypto, totem }: TotemReading,
  logging: LogSettings,
  system: SystemSettings,
  warnings: readonly string[],
): Configuration {
  const { map, transport, configuredLinks } = draft;
  const first = configuredLinks[0] ?? invariantViolated("a validated configuration has no link");
  const position = map.number("nodelist.local_node_pos", "u32");
  const wanted = wantedBindAddress(draft);
  const bound = wanted === null ? null : addressToBind(draft, wanted);
  return {
    transport,
    totem,
    clusterName: map.string("totem.cluster_name") ?? null,
    configVersion: map.u64("totem.config_version") ?? NO_CONFIG_VERSION,
    nodeId: draft.nodeId,
    localNode: position === undefined ? null : { position, name: nodeName(map, position) },
    members: linkSettings(map, first).members,
    membersListed: !draft.withoutNodelist,
    bindAddress: bound?.text ?? null,
    wantedBindAddress: wanted?.text ?? null,
    port: first.port,
    ipVersion: draft.ipVersion,
    dscp: map.number("totem.ip_dscp", "u8") ?? NO_DSCP,
    linkMode: linkMode(map),
    links: configuredLinks.map((link) => linkSettings(map, link)),
    multicast: transport === "udp" ? multicast(first, draft.broadcast) : null,
    crypto,
    logging,
    system,
    quorum: new Map([...map].filter(([key]) => key.startsWith("quorum."))),
    services: map.services,
    cmap: map,
    unusedKeyWarnings: [
      ...hiddenLineWarnings(map),
      ...unusedKeyWarnings(unusedKeys(map)),
      ...ineffectiveSettingWarnings(map),
    ],
    valueErrors: misreadValueMessages(map),
    riskWarnings: [...weakKey(draft, crypto), ...riskySettings(map)].map(
      ({ text, reason }) => `${text}. ${reason}`,
    ),
    warnings,
  };
}

/** knet binds exactly the node's address. udp and udpu look for an interface in its network. */
function addressToBind({ transport, environment }: TotemDraft, wanted: IpAddress): IpAddress | null {
  return transport === "knet" ? wanted : findBindAddress(wanted, environment.interfaces);
}

/** The address that this node has on the first link where it has any. knet prefers the one from the nodelist. */
function wantedBindAddress({ configuredLinks, transport }: TotemDraft): IpAddress | null {
  for (const { bindAddress, localAddress } of configuredLinks) {
    if (transport === "knet" && localAddress !== null) return localAddress;
    const address = bindAddress ?? localAddress;
    if (address !== null) return address;
  }
  return null;
}

function linkSettings(map: ConfigMap, link: Link): LinkSettings {
  return {
    linkNumber: link.linkNumber,
    localAddress: link.localAddress?.text ?? null,
    port: link.port,
    members: link.members.map(
      ({ nodeId, position, hostName = null, address }): ConfiguredMember => ({
        nodeId,
        name: nodeName(map, position),
        hostName,
        address: address?.text ?? null,
        family: address?.family ?? null,
      }),
    ),
    knet: {
      transport: link.knetTransport,
      priority: link.priority,
      pingIntervalMs: link.pingIntervalMs,
      downPingIntervalMs: downPingIntervalMs(map, link),
      pingTimeoutMs: link.pingTimeoutMs,
      pingPrecision: link.pingPrecision,
      pongCount: link.pongCount,
    },
  };
}

function nodeName(map: ConfigMap, position: number): string | null {
  return map.string(nodeKey(position, "name")) ?? null;
}

function multicast({ multicastAddress, ttl }: Link, broadcast: boolean): MulticastSettings | null {
  return multicastAddress === null ? null : { address: multicastAddress.text, ttl, broadcast };
}

function linkMode(map: ConfigMap): Configuration["linkMode"] {
  const word = map.string("totem.link_mode") ?? TOTEM_DEFAULTS.link_mode;
  return word === "active" || word === "rr" ? word : "passive";
}
