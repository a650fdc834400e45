import { filePath } from "../catalogue/key-catalogue.ts";
import type { FilePosition } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { parseIpAddress } from "./ip-address.ts";
import { nodeKeys } from "./node-keys.ts";
import { OWN_SUBSYSTEMS } from "./read-logging.ts";
import { isWithoutNodelist } from "./without-nodelist.ts";

const SUBSYSTEM = /^logging\.logger_subsys\.([^.]+)\.subsys$/;

/** A known key whose value has no effect, given the rest of the file. */
export interface IneffectiveSetting {
  /** The name of the key in cmap. */
  readonly key: string;
  readonly position: FilePosition;
  readonly at: "key" | "value";
  /** The words that follow the key in a message. */
  readonly says: string;
  readonly reason: string;
}

type Says = Pick<IneffectiveSetting, "at" | "says" | "reason">;

/** Returns the settings that are ignored because of the transport, other keys, or the limits of this version. */
export function ineffectiveSettings(map: ReadonlyConfigMap): readonly IneffectiveSetting[] {
  const transport = map.string("totem.transport") ?? (isWithoutNodelist(map) ? "udp" : "knet");
  const repeated = repeatedAddresses(map);
  const settings: IneffectiveSetting[] = [];
  for (const key of map.keys()) {
    const position = map.position(key);
    if (position === undefined) continue;
    const said =
      repeated.get(key) ??
      ofKnet(key, transport) ??
      ofMulticast(map, key, transport) ??
      ofWord(map, key) ??
      ofQuorum(map, key);
    if (said !== null) settings.push({ key, position, ...said });
  }
  return settings;
}

/** Returns the warnings about ineffective settings that are logged at startup. */
export function ineffectiveSettingWarnings(map: ReadonlyConfigMap): readonly string[] {
  return ineffectiveSettings(map).map(
    ({ key, position, says }) => `${key} (${position.file}:${position.line}) ${says}`,
  );
}

function ofKnet(key: string, transport: string): Says | null {
  if (transport === "knet" || !/^totem\.(link_mode|knet_|interface\..*\.knet_)/.test(key)) return null;
  return {
    at: "key",
    says: `has no effect with transport ${transport}`,
    reason: "Only knet has links of its own.",
  };
}

function ofMulticast(map: ReadonlyConfigMap, key: string, transport: string): Says | null {
  const path = filePath(key);
  const isAddress = path === "totem.interface.mcastaddr";
  const isBroadcast = path === "totem.interface.broadcast" && map.string(key) === "yes";
  if (!isAddress && !isBroadcast) return null;
  if (transport !== "udp") {
    const says = `has no effect with transport ${transport}`;
    return { at: "key", says, reason: "Only transport udp sends by multicast or broadcast." };
  }
  const broadcast = key.replace(/\.mcastaddr$/, ".broadcast");
  if (isBroadcast || map.string(broadcast) !== "yes") return null;
  return { at: "key", says: "has no effect with broadcast: yes", reason: "Packets go to everybody instead." };
}

function ofWord(map: ReadonlyConfigMap, key: string): Says | null {
  if (key === "system.qb_ipc_type" && map.string(key) === "socket") {
    const reason =
      "It is the only way for programs that use libqb; Pacemaker does not take sockets from C either.";
    return { at: "value", says: "socket has no effect: shared memory is used", reason };
  }
  const subsystem = SUBSYSTEM.exec(key)?.[1];
  if (subsystem === undefined || OWN_SUBSYSTEMS.includes(subsystem)) return null;
  // It may be the subsystem of a service that is loaded.
  if (map.services.length > 0) return null;
  const says = `names no subsystem: the section has no effect`;
  return { at: "value", says, reason: `The subsystems are ${OWN_SUBSYSTEMS.join(", ")}.` };
}

/** Checks the quorum settings that depend on the presence or absence of another key. */
function ofQuorum(map: ReadonlyConfigMap, key: string): Says | null {
  if (!key.startsWith("quorum.") || key === "quorum.provider") return null;
  const without = (name: string, reason: string): Says => {
    return { at: "key", says: `has no effect without ${name}`, reason };
  };
  if (map.string("quorum.provider") === undefined) {
    return without(
      "quorum.provider",
      "Nobody counts votes, and every node is quorate: provider: corosync_votequorum",
    );
  }
  if (
    key.startsWith("quorum.device.") &&
    key !== "quorum.device.model" &&
    !map.string("quorum.device.model")
  ) {
    return without("quorum.device.model", "It says which device it is: model: net");
  }
  if (key === "quorum.last_man_standing_window" && !isOn(map, "quorum.last_man_standing")) {
    return without(
      "quorum.last_man_standing",
      "It is how long that waits before it lowers the expected votes.",
    );
  }
  const votes = map.keysUnder("nodelist.node.").filter((name) => name.endsWith(".ring0_addr")).length;
  if (key === "quorum.votes" && votes > 0) {
    const reason = "The votes of a node stand in its section: quorum_votes: NUMBER";
    return { at: "key", says: "has no effect beside a nodelist", reason };
  }
  return null;
}

function isOn(map: ReadonlyConfigMap, key: string): boolean {
  return (map.number(key, "u8") ?? 0) !== 0;
}

/** Addresses that an earlier node has on the same link. */
function repeatedAddresses(map: ReadonlyConfigMap): ReadonlyMap<string, Says> {
  const first = new Map<string, string>();
  const repeated = new Map<string, Says>();
  for (const { key, name } of nodeKeys(map)) {
    const text = /^ring[0-9]+_addr$/.test(name) ? map.string(key) : undefined;
    if (text === undefined) continue;
    const address = `${name} ${parseIpAddress(text)?.text ?? text.toLowerCase()}`;
    const earlier = first.get(address);
    if (earlier === undefined) first.set(address, key);
    else {
      const reason = "Packets to these nodes reach the same daemon: each node has an address of its own.";
      repeated.set(key, { at: "value", says: `is the same as ${earlier}`, reason });
    }
  }
  return repeated;
}
