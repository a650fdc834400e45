import { type ConfigMap, type Configuration, KEY_CATALOGUE, type ReadonlyConfigMap } from "@corosync/config";
import {
  type ConfigEnvironment,
  evaluate,
  inlineKeyWarning,
  type StartFault,
  unencryptedRing,
} from "@corosync/config/internal";
import { createExecutive, LocalRing, ServiceLoadError } from "@corosync/executive";
import { machineLoad, nodeMap } from "@corosync/executive/internal";
import { createQuorumEngine } from "@corosync/quorum";
import { createMonEngine } from "@corosync/resources";
import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { createVotequorumEngine } from "@corosync/votequorum";
import { packageModule } from "../services/package-module.ts";
import { fipsWarning } from "../startup/fips-mode.ts";
import { loopbackFault } from "../startup/loopback-address.ts";

/** The error message for a configuration that asks for SCTP, which Node does not support. */
export const SCTP_UNSUPPORTED =
  'SCTP is not supported for knet links: set "knet_transport: udp" in the interface section.';

/**
 * Returns the errors and warnings that a real start would give but that `-t`, as in C, does not detect.
 * @param configuration the configuration evaluated from the map, or null if it is invalid
 * @param services the services whose packages to look for on the disk
 */
export function startFaults(
  map: ReadonlyConfigMap,
  configuration: Configuration | null,
  services = map.services,
): readonly StartFault[] {
  const unsupported = [...ofLinks(map), ...ofQuorumProvider(map), ...ofServices(services)];
  if (unsupported.length > 0 || configuration === null) return unsupported;
  return [
    ...ofServiceStart(map, configuration),
    ...ofLoopback(map, configuration),
    ...ofEncryption(map, configuration),
    ...ofMissingEncryption(map, configuration),
    ...ofInlineKey(map),
    ...ofFipsMode(),
  ];
}

/** Returns why the daemon would not start with these keys, or null. @param services as for `startFaults` */
export function startError(
  map: ConfigMap,
  environment: ConfigEnvironment,
  services = map.services,
): string | null {
  const { configuration, error } = evaluate(map.copy(), environment, { allowUnresolved: true });
  if (error !== null) return error.summary;
  return startFaults(map, configuration, services).find(({ severity }) => severity === "error")?.text ?? null;
}

/** Returns the warnings that the daemon logs about a configuration, at its start and after each reload. */
export function settingWarnings(configuration: Configuration): readonly string[] {
  const loopback = loopbackFault(configuration);
  const unencrypted = unencryptedRing(configuration);
  const readableKey = inlineKeyWarning(configuration.cmap);
  return [
    ...(readableKey === null ? [] : [readableKey]),
    ...configuration.unusedKeyWarnings,
    ...configuration.riskWarnings,
    ...(loopback === null ? [] : [`${loopback.text} ${loopback.reason}`]),
    ...(unencrypted === null ? [] : [`${unencrypted.text}. ${unencrypted.reason}`]),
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
      text: `C Corosync nodes cannot join a ring that is encrypted with transport ${transport}`,
      reason:
        "C Corosync 3 supports encryption only with the knet transport. Nodes that run this implementation can join the ring.",
      suggestion: null,
    },
  ];
}

function ofMissingEncryption(map: ReadonlyConfigMap, configuration: Configuration): readonly StartFault[] {
  const risk = unencryptedRing(configuration);
  return risk === null
    ? []
    : [{ severity: "note", ...risk, position: map.position(risk.key), suggestion: null }];
}

function ofInlineKey(map: ReadonlyConfigMap): readonly StartFault[] {
  const text = inlineKeyWarning(map);
  if (text === null) return [];
  const key = "totem.key";
  const reason = "Anyone who can read the key can join the cluster and decrypt its traffic.";
  return [{ severity: "warning", key, position: map.position(key), text, reason, suggestion: null }];
}

function ofFipsMode(): readonly StartFault[] {
  const warning = fipsWarning();
  return warning === null
    ? []
    : [{ severity: "warning", ...warning, key: null, position: undefined, suggestion: null }];
}

function ofServiceStart(map: ReadonlyConfigMap, configuration: Configuration): readonly StartFault[] {
  const { refusal, warnings } = tryServiceStart(configuration);
  const fault = (
    severity: StartFault["severity"],
    { key, text }: ServiceMessage,
    reason: string,
  ): StartFault => {
    const position = key === null ? undefined : map.position(key);
    return { severity, key, position, text, reason, suggestion: null };
  };
  if (refusal === null)
    return warnings.map((warning) => fault("warning", warning, "The daemon logs this warning at startup."));
  const reason =
    "The daemon will not start with this file, although corosync -t without --explain accepts the file.";
  return [fault("error", refusal, [reason, ...warnings.map(({ text }) => text)].join(" "))];
}

function ofLinks(map: ReadonlyConfigMap): readonly StartFault[] {
  if ((map.string("totem.transport") ?? TOTEM_DEFAULTS.transport) !== "knet") return [];
  return map
    .keysUnder("totem.interface.")
    .filter((key) => key.endsWith(".knet_transport") && map.string(key) === "sctp")
    .map((key) => ({
      severity: "error",
      key,
      position: map.position(key),
      text: SCTP_UNSUPPORTED,
      reason:
        "Node.js does not support SCTP. C Corosync 3.1.10 deprecates SCTP, and libknet 1.35 no longer supports it.",
      suggestion: "knet_transport: udp",
    }));
}

function ofQuorumProvider(map: ReadonlyConfigMap): readonly StartFault[] {
  const key = "quorum.provider";
  const provider = map.string(key);
  const choices = KEY_CATALOGUE.find(({ path }) => path === key)?.choices ?? [];
  if (provider === undefined || choices.includes(provider)) return [];
  const reason = `The available quorum providers are ${choices.join(", ")}.`;
  return [
    {
      severity: "error",
      key,
      position: map.position(key),
      text: `There is no quorum provider "${provider}"`,
      reason,
      suggestion: null,
    },
  ];
}

function ofServices(services: ReadonlyConfigMap["services"]): readonly StartFault[] {
  return services.flatMap(({ name, position }) => {
    try {
      packageModule(name);
      return [];
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error);
      const reason =
        "The name in a service section must be a package that is installed for the daemon, or an absolute path.";
      return [{ severity: "error", key: "service.name", position, text, reason, suggestion: null }];
    }
  });
}

/** What a service says about the configuration, and the key that it is about if the service names one. */
interface ServiceMessage {
  readonly key: string | null;
  readonly text: string;
}

/** The effects of a configuration on the services when they start. */
interface ServiceStart {
  /** The reason why a service refuses to start, or null. */
  readonly refusal: ServiceMessage | null;
  readonly warnings: readonly ServiceMessage[];
}

/**
 * Starts the services that validate the configuration and returns their messages, so that `-t --explain` need not
 * duplicate their rules. They run on a ring that never forms, and change nothing outside this process.
 */
function tryServiceStart({ cmap }: Configuration): ServiceStart {
  const warnings: ServiceMessage[] = [];
  const monitor = createMonEngine(machineLoad);
  const log = (subsystem: string, level: string, text: string): void => {
    if (subsystem === monitor.subsystem && level === "warning") warnings.push({ key: null, text });
  };
  const providers = {
    corosync_votequorum: () =>
      createVotequorumEngine({ onConfigurationFault: (fault) => warnings.push(fault) }),
    corosync_ykd: () => null,
  };
  try {
    const executive = createExecutive({
      totem: new LocalRing({ nodeId: 1, schedule: () => undefined }),
      services: [monitor, createQuorumEngine({ providers })],
      map: nodeMap(cmap),
      log,
      random: () => 0,
      nowMs: () => 0,
      setTimer: () => () => undefined,
    });
    void executive.close(AbortSignal.abort());
    return { refusal: null, warnings };
  } catch (error) {
    if (!(error instanceof ServiceLoadError)) throw error;
    const isReported = warnings.at(-1)?.text === error.message;
    return { refusal: isReported ? warnings.pop()! : { key: null, text: error.message }, warnings };
  }
}
