import { type Configuration, KEY_CATALOGUE, type ReadonlyConfigMap, type StartFault } from "@corosync/config";
import { loopbackFault } from "./loopback-address.ts";
import { tryServiceStart } from "./service-start.ts";
import { packageModule } from "./services/package-module.ts";

/** The error message for a configuration that asks for SCTP, which Node does not support. */
export const UNSERVED_SCTP =
  'Links of knet can not use SCTP here: set "knet_transport: udp" in the interface section.';

/**
 * Returns the errors and warnings that a real start would give but that `-t`, as in C, does not detect.
 * @param configuration the configuration evaluated from the map, or null if it is invalid
 */
export function startFaults(
  map: ReadonlyConfigMap,
  configuration: Configuration | null,
): readonly StartFault[] {
  const unserved = [...ofLinks(map), ...ofQuorumProvider(map), ...ofServices(map)];
  if (unserved.length > 0 || configuration === null) return unserved;
  return [
    ...ofServiceStart(map, configuration),
    ...ofLoopback(map, configuration),
    ...ofEncryption(map, configuration),
  ];
}

function ofLoopback(map: ReadonlyConfigMap, configuration: Configuration): readonly StartFault[] {
  const fault = loopbackFault(configuration);
  if (fault === null) return [];
  return [{ severity: "warning", ...fault, position: map.position(fault.key), suggestion: null }];
}

function ofEncryption(map: ReadonlyConfigMap, { crypto, transport }: Configuration): readonly StartFault[] {
  if (transport === "knet" || (crypto.cipher === "none" && crypto.hash === "none")) return [];
  const keys = ["totem.crypto_cipher", "totem.crypto_hash", "totem.secauth"];
  const key = keys.find((one) => map.position(one) !== undefined) ?? null;
  return [
    {
      severity: "note",
      key,
      position: key === null ? undefined : map.position(key),
      text: `no node of C Corosync can join a ring that is encrypted with transport ${transport}`,
      reason: "Corosync 3 in C encrypts with knet only. Nodes that run this daemon can join.",
      suggestion: null,
    },
  ];
}

function ofServiceStart(map: ReadonlyConfigMap, configuration: Configuration): readonly StartFault[] {
  const { refusal, complaints } = tryServiceStart(configuration);
  const fault = (severity: StartFault["severity"], text: string, reason: string): StartFault => {
    const key = keyNamedIn(text, map);
    const position = key === null ? undefined : map.position(key);
    return { severity, key, position, text, reason, suggestion: null };
  };
  if (refusal === null)
    return complaints.map((text) => fault("warning", text, "A start says so in the log."));
  const reason = ["A daemon does not start with it, though -t finds nothing wrong.", ...complaints].join(" ");
  return [fault("error", refusal, reason)];
}

/** The key of the quorum section that a text is about: the first that it names. */
function keyNamedIn(text: string, map: ReadonlyConfigMap): string | null {
  let found: { key: string; at: number; length: number } | null = null;
  for (const key of map.keysUnder("quorum.")) {
    const name = key.slice(key.lastIndexOf(".") + 1);
    const at = text.indexOf(name);
    if (at === -1 || map.position(key) === undefined) continue;
    const isBetter = found === null || at < found.at || (at === found.at && name.length > found.length);
    if (isBetter) found = { key, at, length: name.length };
  }
  return found?.key ?? null;
}

function ofLinks(map: ReadonlyConfigMap): readonly StartFault[] {
  if ((map.string("totem.transport") ?? "knet") !== "knet") return [];
  return map
    .keysUnder("totem.interface.")
    .filter((key) => key.endsWith(".knet_transport") && map.string(key) === "sctp")
    .map((key) => ({
      severity: "error",
      key,
      position: map.position(key),
      text: UNSERVED_SCTP,
      reason: "Corosync has given it up since 3.1.10.",
      suggestion: "knet_transport: udp",
    }));
}

function ofQuorumProvider(map: ReadonlyConfigMap): readonly StartFault[] {
  const key = "quorum.provider";
  const provider = map.string(key);
  const words = KEY_CATALOGUE.find(({ path }) => path === key)?.words ?? [];
  if (provider === undefined || words.includes(provider)) return [];
  const reason = `The providers are ${words.join(", ")}.`;
  return [
    {
      severity: "error",
      key,
      position: map.position(key),
      text: "Invalid quorum provider",
      reason,
      suggestion: null,
    },
  ];
}

function ofServices({ services }: ReadonlyConfigMap): readonly StartFault[] {
  return services.flatMap(({ name, position }) => {
    try {
      packageModule(name);
      return [];
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error);
      const reason = "A service section names a package of the daemon's installation, or an absolute path.";
      return [{ severity: "error", key: "service.name", position, text, reason, suggestion: null }];
    }
  });
}
