import { catalogueKey, filePath } from "../catalogue/key-catalogue.ts";
import type { FilePosition } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { parseIpAddress } from "../evaluation/addresses/ip-address.ts";
import { OWN_SUBSYSTEMS, subsystemOfKey } from "../evaluation/logging.ts";
import { isRingAddress, nodeKeys } from "../evaluation/node-keys.ts";
import { transportOf } from "../evaluation/totem/without-nodelist.ts";
import { overruledSetting } from "./overruled-settings.ts";

/** A file may repeat a key any number of times, and each warning is logged. */
const REPLACED_MAX = 32;

/** A known key whose value has no effect, given the rest of the file. */
export interface IneffectiveSetting {
  /** The name of the key in cmap. */
  readonly key: string;
  readonly position: FilePosition;
  readonly at: "key" | "value";
  /** The text that follows the key in a warning. */
  readonly message: string;
  readonly reason: string;
}

type Problem = Pick<IneffectiveSetting, "at" | "message" | "reason">;

/** Returns the settings that are ignored because of the transport, other keys, or the limits of this version. */
export function ineffectiveSettings(map: ReadonlyConfigMap): readonly IneffectiveSetting[] {
  const transport = transportOf(map);
  const repeated = repeatedAddresses(map);
  const hasNodelist = map.keysUnder("nodelist.node.").some((name) => name.endsWith(".ring0_addr"));
  const settings: IneffectiveSetting[] = [];
  for (const key of map.keys()) {
    const position = map.position(key);
    if (position === undefined) continue;
    const problem =
      repeated.get(key) ??
      knetProblem(key, transport) ??
      multicastProblem(map, key, transport) ??
      valueProblem(map, key) ??
      quorumProblem(map, key, hasNodelist) ??
      overruledProblem(map, key);
    if (problem !== null) settings.push({ key, position, ...problem });
  }
  return [...settings, ...replacedValues(map)];
}

/** Returns the keys whose present values are ignored. A line that a later one has replaced does not count. */
export function ineffectiveKeys(map: ReadonlyConfigMap): ReadonlySet<string> {
  // The setting of a present value carries the very object that the map has as its position.
  const present = ineffectiveSettings(map).filter(({ key, position }) => position === map.position(key));
  return new Set(present.map(({ key }) => key));
}

function overruledProblem(map: ReadonlyConfigMap, key: string): Problem | null {
  const overruled = overruledSetting(map, key);
  return overruled && { at: "key", ...overruled };
}

/** The last line wins if a key is set twice, as by two interface sections for one link. */
function replacedValues(map: ReadonlyConfigMap): readonly IneffectiveSetting[] {
  // Each service section keeps its own values.
  const known = map.replaced.filter(({ key }) => catalogueKey(filePath(key)) && !key.startsWith("service."));
  return known.slice(0, REPLACED_MAX).flatMap(({ key, position }) => {
    const last = map.position(key);
    if (last === undefined) return [];
    const reason = key.startsWith("totem.interface.")
      ? "Only the last value for a link is used. Each interface section needs its own linknumber. A section without linknumber configures link 0."
      : "Only the last value of a key is used. Remove one of the two lines.";
    return {
      key,
      position,
      at: "key",
      message: `is ignored, because line ${last.line} sets it again`,
      reason,
    };
  });
}

/** Returns the warnings about ineffective settings that are logged at startup. */
export function ineffectiveSettingWarnings(map: ReadonlyConfigMap): readonly string[] {
  return ineffectiveSettings(map).map(
    ({ key, position, message }) => `${key} (${position.file}:${position.line}) ${message}`,
  );
}

function knetProblem(key: string, transport: string): Problem | null {
  const isKnetKey = /^totem\.(link_mode|knet_|interface\..*\.knet_)/.test(key);
  if (transport === "knet" || !isKnetKey) return null;
  return {
    at: "key",
    message: `has no effect with transport ${transport}`,
    reason: "Only transport knet uses this key.",
  };
}

function multicastProblem(map: ReadonlyConfigMap, key: string, transport: string): Problem | null {
  const path = filePath(key);
  const isAddress = path === "totem.interface.mcastaddr";
  const isBroadcast = path === "totem.interface.broadcast" && map.string(key) === "yes";
  if (!isAddress && !isBroadcast) return null;
  if (transport !== "udp") {
    const message = `has no effect with transport ${transport}`;
    return { at: "key", message, reason: "Only transport udp sends by multicast or broadcast." };
  }
  const broadcast = key.replace(/\.mcastaddr$/, ".broadcast");
  if (isBroadcast || map.string(broadcast) !== "yes") return null;
  return {
    at: "key",
    message: "has no effect with broadcast: yes",
    reason: "Packets are broadcast instead of multicast.",
  };
}

function valueProblem(map: ReadonlyConfigMap, key: string): Problem | null {
  if (key === "system.qb_ipc_type" && map.string(key) === "socket") {
    const reason =
      "libqb clients are served only over shared memory. Pacemaker requires that with C Corosync too.";
    return { at: "value", message: "socket has no effect: shared memory is used", reason };
  }
  if (key === "totem.rrp_mode") {
    const message = "has no effect on the ring, but dlm_controld 4.2 reads it to choose between TCP and SCTP";
    const reason =
      "Unless dlm.conf sets protocol, DLM uses TCP for none and SCTP for any other value, and all nodes must use the " +
      "same protocol. Without DLM, remove the key. For redundant links, use transport knet.";
    return { at: "key", message, reason };
  }
  const subsystem = subsystemOfKey(key);
  if (subsystem === undefined || OWN_SUBSYSTEMS.includes(subsystem)) return null;
  // It may be the subsystem of a service that is loaded.
  if (map.services.length > 0) return null;
  const message = "is not a known subsystem, so the section has no effect";
  return { at: "value", message, reason: `The subsystems are ${OWN_SUBSYSTEMS.join(", ")}.` };
}

/** Checks the quorum settings that depend on the presence or absence of another key. */
function quorumProblem(map: ReadonlyConfigMap, key: string, hasNodelist: boolean): Problem | null {
  if (!key.startsWith("quorum.") || key === "quorum.provider") return null;
  const without = (name: string, reason: string): Problem => {
    return { at: "key", message: `has no effect without ${name}`, reason };
  };
  if (map.string("quorum.provider") === undefined) {
    return without("quorum.provider", "Without a provider, votes are not counted and every node is quorate.");
  }
  if (map.string("quorum.provider") === "corosync_ykd") {
    const reason = "Only corosync_votequorum counts votes.";
    return { at: "key", message: "has no effect with provider corosync_ykd", reason };
  }
  if (
    key.startsWith("quorum.device.") &&
    key !== "quorum.device.model" &&
    !map.string("quorum.device.model")
  ) {
    return without("quorum.device.model", "The model selects the quorum device.");
  }
  if (key === "quorum.last_man_standing_window" && !map.number("quorum.last_man_standing")) {
    return without(
      "quorum.last_man_standing",
      "This key sets how long last_man_standing waits before it lowers the expected votes.",
    );
  }
  if (key === "quorum.votes" && hasNodelist) {
    const reason = "A node's votes come from quorum_votes in its node section, and default to 1.";
    return { at: "key", message: "has no effect with a nodelist", reason };
  }
  return null;
}

/** Addresses that an earlier node has on the same link. */
function repeatedAddresses(map: ReadonlyConfigMap): ReadonlyMap<string, Problem> {
  const first = new Map<string, string>();
  const repeated = new Map<string, Problem>();
  for (const { key, name } of nodeKeys(map)) {
    const text = isRingAddress(name) ? map.string(key) : undefined;
    if (text === undefined) continue;
    const address = `${name} ${parseIpAddress(text)?.text ?? text.toLowerCase()}`;
    const earlier = first.get(address);
    if (earlier === undefined) first.set(address, key);
    else {
      const reason = "Packets to both nodes would reach the same daemon. Give each node its own address.";
      repeated.set(key, { at: "value", message: `is the same as ${earlier}`, reason });
    }
  }
  return repeated;
}
