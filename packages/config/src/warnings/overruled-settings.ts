import { QUORUM_DEFAULTS, TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { filePath } from "../catalogue/key-catalogue.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { nodeKeys } from "../evaluation/node-keys.ts";
import { cipherSuite } from "../evaluation/totem/crypto-settings.ts";

/** Why a setting is ignored: the text that follows its key in a warning, and an explanation. */
interface Overruled {
  readonly message: string;
  readonly reason: string;
}

type Rule = (map: ReadonlyConfigMap, key: string) => Overruled | null;

const because = (applies: boolean, message: string, reason: string) => (applies ? { message, reason } : null);
const isOn = (map: ReadonlyConfigMap, key: string) => (map.number(key, "u8") ?? 0) !== 0;

function isEncrypted(map: ReadonlyConfigMap): boolean {
  const { cipher, hash } = cipherSuite(map);
  return cipher !== "none" || hash !== "none";
}

const withoutEncryption: Rule = (map) =>
  because(
    !isEncrypted(map),
    "has no effect without encryption",
    "Packets are neither encrypted nor authenticated unless crypto_cipher and crypto_hash enable that.",
  );

const withoutCompression: Rule = (map) =>
  because(
    (map.string("totem.knet_compression_model") ?? "none") === "none",
    "has no effect without knet_compression_model",
    "Nothing is compressed.",
  );

/** The numbers that a key has in the sections of the nodelist. */
function nodeNumbers(map: ReadonlyConfigMap, wanted: string): readonly number[] {
  return [...nodeKeys(map)].flatMap(({ key, name }) =>
    name === wanted ? (map.number(key, "u32") ?? []) : [],
  );
}

/** The rules by the path of the key that is ignored. */
const RULES: Readonly<Record<string, Rule>> = {
  "totem.interface.ringnumber": (map, key) =>
    because(
      map.string(key) !== "0",
      "has no effect: use linknumber",
      "Since Corosync 3, an interface section without linknumber configures link 0, whatever its ringnumber.",
    ),
  "totem.interface.knet_link_priority": (map) => {
    const mode = map.string("totem.link_mode") ?? TOTEM_DEFAULTS.link_mode;
    return because(
      mode === "active" || mode === "rr",
      `has no effect with link_mode ${mode}`,
      "Only link_mode passive chooses a link by its priority.",
    );
  },
  "totem.knet_pmtud_interval": (map) =>
    because(
      (map.number("totem.knet_mtu", "u32") ?? 0) !== 0,
      "has no effect with knet_mtu",
      "Path MTU discovery is off when knet_mtu is set.",
    ),
  "totem.knet_compression_level": withoutCompression,
  "totem.knet_compression_threshold": withoutCompression,
  "totem.keyfile": withoutEncryption,
  "totem.key": (map, key) =>
    withoutEncryption(map, key) ??
    because(
      map.get("totem.keyfile") !== undefined,
      "has no effect with keyfile",
      "The daemon uses the key in the file that keyfile names.",
    ),
  "totem.secauth": (map, key) =>
    because(
      map.string(key) === "on" && !isEncrypted(map),
      "has no effect with crypto_cipher and crypto_hash none",
      "secauth only sets the defaults of crypto_cipher and crypto_hash, so packets are neither encrypted nor authenticated.",
    ),
  "logging.logfile": (map) =>
    because(
      !map
        .keysUnder("logging.")
        .some((key) => /\.to_(log)?file$/.test(key) && /^(yes|on)$/.test(map.string(key) ?? "")),
      "has no effect without to_logfile: yes",
      "Nothing is written to the log file.",
    ),
  "quorum.last_man_standing": (map, key) => {
    const listed = nodeNumbers(map, "quorum_votes");
    const hasNodelist = map.keysUnder("nodelist.node.").length > 0;
    const votes = hasNodelist ? listed : [map.number("quorum.votes", "u32") ?? QUORUM_DEFAULTS.votes];
    return because(
      isOn(map, key) && votes.some((one) => one > 1),
      "has no effect, because a node has more than one vote",
      "Every daemon disables last_man_standing when it sees a node with more than one vote.",
    );
  },
  "quorum.expected_votes": (map) => {
    const other = ["expected_votes_tracking", "allow_downscale"].find((name) => isOn(map, `quorum.${name}`));
    return because(
      other !== undefined,
      `has no effect with ${other}`,
      "The daemon starts with the highest expected votes that it has recorded, or with the sum of the votes in the nodelist if that is higher.",
    );
  },
  "quorum.auto_tie_breaker_node": (map, key) => {
    const value = map.string(key) ?? "";
    const named = /^\s*\d/.test(value) ? Array.from(value.matchAll(/\d+/g), ([id]) => Number(id)) : [];
    const listed = nodeNumbers(map, "nodeid");
    return because(
      named.length > 0 && listed.length > 0 && !named.some((nodeId) => listed.includes(nodeId)),
      "names no node of the nodelist, so auto_tie_breaker has no effect",
      "After an even split, neither half of the cluster would be quorate.",
    );
  },
};

/** Returns why another setting of the file makes the daemon ignore a key or switch its feature off, or null. */
export function overruledSetting(map: ReadonlyConfigMap, key: string): Overruled | null {
  const path = filePath(key);
  return Object.hasOwn(RULES, path) ? RULES[path]!(map, key) : null;
}
