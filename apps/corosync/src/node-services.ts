import { randomInt } from "node:crypto";
import {
  addRingStatistics,
  ClientStatistics,
  KnetStatistics,
  ScheduleMisses,
  StatisticsMap,
} from "@corosync/cmap";
import { strerrorWithNumber } from "@corosync/codec";
import { CipherSuiteError } from "@corosync/crypto";
import { accessPolicy, createExecutive, type Executive, ServiceLoadError } from "@corosync/executive";
import { CompressionError } from "@corosync/knet";
import type { Native } from "@corosync/native";
import type { ServiceEngine } from "@corosync/service";
import {
  KnetTransport,
  knet,
  type OpenTransport,
  openTotem,
  RingIdFile,
  RingIdFileError,
  type TotemDriver,
  udp,
  udpu,
} from "@corosync/totem";
import { withBindRetries } from "./bind-retry.ts";
import type { DaemonDoors } from "./cfg/cfg-environment.ts";
import type { RingCrypto } from "./cfg/ring-crypto.ts";
import { ringCrypto } from "./cfg/ring-key.ts";
import { admittedIds } from "./client-access.ts";
import { DaemonExit } from "./daemon-exit.ts";
import { EXIT } from "./exit-code.ts";
import type { LogSystem } from "./logging/log-system.ts";
import type { NodeSettings } from "./node-settings.ts";
import { isPrivateFolder } from "./private-folder.ts";
import { processName } from "./process-name.ts";
import { refuseServedNames, serveClients } from "./serve-clients.ts";
import { serviceEngines } from "./service-engines.ts";
import { loadServices } from "./services/load-services.ts";

/** Longest wait for the last messages of this node to reach the others, in milliseconds. */
const LEAVE_DEADLINE_MS = 2_000;

/** A value that never changes, so that waiting on it is a sleep. Node has no other way to sleep this briefly. */
const NEVER_CHANGED = new Int32Array(new SharedArrayBuffer(4));

/** The running parts of a daemon: its ring and, on it, the services and their clients. */
export interface NodeServices {
  readonly ring: TotemDriver;
  readonly executive: Executive;
  readonly scheduleMisses: ScheduleMisses;
  /** Unloads the services and leaves the ring. If `hurry` aborts, it stops waiting for the services. */
  leave(hurry: AbortSignal): Promise<void>;
  /** Releases everything without notifying the other nodes. Used when the ring has failed. */
  abandon(): Promise<void>;
}

/**
 * Starts the ring and the services (steps 15 and 16 of spec config 3.1).
 *
 * @param bindAddress the numeric local address of the ring
 * @param doors the parts of the daemon that services use; also stops the daemon when the ring fails
 * @param native provides client credentials, batching datagram sockets and faster encryption; without it, clients must
 *   prove their identity, and Node's own sockets and ciphers are used
 * @returns null if the daemon is asked to stop before its services are loaded
 * @throws DaemonExit
 */
export async function startNodeServices(
  settings: NodeSettings,
  bindAddress: string,
  logs: LogSystem,
  doors: DaemonDoors,
  native: Native | null,
): Promise<NodeServices | null> {
  let ring: TotemDriver | null = null;
  const crypto = ringEnvelope(settings, logs, native);
  const statistics = new StatisticsMap();
  const builtIn = serviceEngines({
    settings,
    logs,
    statistics,
    doors,
    bindAddress,
    crypto,
    ring: () => {
      if (ring === null) throw new Error("the ring is asked for before it is there");
      return ring;
    },
  });
  const engines = await loadServices({
    sections: settings.services,
    builtIn,
    uid: process.getuid?.() ?? 0,
    log: logs.subsystem("SERV"),
    stopped: doors.stopped,
  });
  if (engines === null) return null;
  const names = engines.flatMap(({ ipcName }) => ipcName ?? []);
  // Check this first: a second daemon would also find the ring's port in use, but would treat that as temporary.
  await refuseServedNames(names, settings.ipcSocketDirectory);
  const mustGrow = engines.some(({ needsGrowingRingSequence }) => needsGrowingRingSequence);
  const driver = await openRing(settings, bindAddress, crypto, logs, doors, native, mustGrow);
  ring = driver;
  let executive: Executive | null = null;
  try {
    showRing(statistics, driver, settings.nodeId);
    executive = startExecutive(
      settings,
      logs,
      driver,
      engines,
      new ClientStatistics(statistics, processName),
    );
    await serveClients(executive, settings.ipcSocketDirectory, logs, native);
    driver.start();
    return nodeServices(driver, executive, logs, crypto, new ScheduleMisses(statistics));
  } catch (error) {
    await executive?.close(AbortSignal.abort());
    await driver.close();
    crypto?.envelope.wipe();
    if (error instanceof RingIdFileError) throw new DaemonExit(EXIT.storeRingId, error.message);
    throw error;
  }
}

async function openRing(
  settings: NodeSettings,
  bindAddress: string,
  crypto: RingCrypto | null,
  logs: LogSystem,
  doors: DaemonDoors,
  native: Native | null,
  mustGrow: boolean,
): Promise<TotemDriver> {
  const log = logs.subsystem("TOTEM");
  try {
    const { nodeId, members, discoverMembers, totem: config, stateDirectory } = settings;
    const options = {
      transport: ringTransport(settings, bindAddress, crypto, logs, native),
      config,
      nodeId,
      members,
      discoverMembers,
      ringIds: new RingIdFile(stateDirectory, nodeId, mustGrow),
      log,
      onFatal: ({ message }: Error) => doors.stop(new DaemonExit(EXIT.storeRingId, message)),
      sleep: (ms: number) => void Atomics.wait(NEVER_CHANGED, 0, 0, ms),
    };
    return await withBindRetries(
      () => openTotem(options),
      (text) => log("warning", text),
    );
  } catch (error) {
    if (error instanceof DaemonExit) throw error;
    if (error instanceof CompressionError)
      throw new DaemonExit(EXIT.configuration, `knet_compression_model: ${error.message}`, { cause: error });
    log("error", `Unable to create sockets, exiting: ${strerrorWithNumber(error)}`);
    throw new DaemonExit(EXIT.failure, `Can't use ${bindAddress} port ${settings.port}`, { cause: error });
  }
}

function ringTransport(
  { transport, port }: NodeSettings,
  bindAddress: string,
  crypto: RingCrypto | null,
  logs: LogSystem,
  native: Native | null,
): OpenTransport {
  const sockets = { bindAddress, port, envelope: crypto?.envelope ?? null };
  if (transport === "udpu")
    return udpu({ ...sockets, openDatagramSocket: native?.openDatagramSocket ?? null });
  if ("links" in transport) {
    return knet({
      ...transport.links,
      compression: transport.compression,
      envelope: crypto?.envelope ?? null,
      openBatchSocket: native?.openDatagramSocket ?? null,
      findCodec: native?.compressionCodec ?? (() => null),
      log: logs.subsystem("KNET"),
    });
  }
  const { address, ttl, broadcast } = transport;
  return udp({ ...sockets, group: broadcast ? "broadcast" : address, ttl });
}

/**
 * Creates the ring's envelope and wipes the key, which is no longer needed.
 * @throws DaemonExit 8 when this OpenSSL does not offer the cipher or hash
 */
function ringEnvelope(
  { cipher, hash, key, transport }: NodeSettings,
  logs: LogSystem,
  native: Native | null,
): RingCrypto | null {
  const isKnet = typeof transport === "object" && "links" in transport;
  // With udp and udpu, encryption cannot be turned on later, so an unencrypted ring needs no envelope.
  if (key === null && !isKnet) return null;
  try {
    const log = (text: string) => logs.subsystem("TOTEM")("info", text);
    const kind = { format: isKnet ? "knet" : "corosync2", openssl: native?.openssl ?? null } as const;
    return ringCrypto({ cipher, hash, key }, kind, log);
  } catch (error) {
    if (!(error instanceof CipherSuiteError)) throw error;
    throw new DaemonExit(EXIT.configuration, `crypto: ${error.message}`, { cause: error });
  } finally {
    key?.wipe();
  }
}

function showRing(statistics: StatisticsMap, { totem, transport }: TotemDriver, self: number): void {
  addRingStatistics(statistics, {
    counters: () => totem.counters,
    groupCounters: () => totem.groupCounters,
    clear: () => totem.clearCounters(),
  });
  if (!(transport instanceof KnetTransport)) return;
  const links = new KnetStatistics(statistics, transport.knet.core, self);
  transport.changed = () => links.update();
}

/** A node's addresses as C prints them. */
function interfacesText({ members }: TotemDriver, nodeId: number): string {
  const addresses = members.find((member) => member.nodeId === nodeId)?.addresses ?? [];
  return addresses.map((address, link) => (address === null ? "" : `r(${link}) ip(${address}) `)).join("");
}

function startExecutive(
  settings: NodeSettings,
  logs: LogSystem,
  ring: TotemDriver,
  services: readonly ServiceEngine[],
  clients: ClientStatistics,
): Executive {
  const daemonUid = process.getuid?.() ?? 0;
  const { ipcSocketDirectory: folder, map } = settings;
  try {
    return createExecutive({
      totem: ring.totem.groups,
      services,
      map,
      interfaces: (nodeId) => interfacesText(ring, nodeId),
      clients: {
        opened: ({ id }, connection) => clients.opened(id, connection),
        closed: (_service, connection) => clients.closed(connection),
      },
      log: (subsystem, level, text) => logs.subsystem(subsystem)(level, text),
      random: () => randomInt(2 ** 32),
      nowMs: () => performance.now(),
      setTimer: (ms, expired) => {
        const timer = setTimeout(expired, ms);
        return () => clearTimeout(timer);
      },
      access: accessPolicy({
        daemonUid,
        uids: admittedIds(map, "uid"),
        gids: admittedIds(map, "gid"),
        // A client that can enter the daemon's private folder is trusted. Any other client must prove its identity.
        unidentified: folder !== null && isPrivateFolder(folder, daemonUid) ? "accept" : "refuse",
      }),
    });
  } catch (error) {
    if (!(error instanceof ServiceLoadError)) throw error;
    const { service, message } = error;
    logs.subsystem("SERV")("error", `Service engine '${service}' failed to load for reason '${message}'`);
    throw new DaemonExit(EXIT.serviceStart, message, { cause: error });
  }
}

function nodeServices(
  ring: TotemDriver,
  executive: Executive,
  logs: LogSystem,
  crypto: RingCrypto | null,
  scheduleMisses: ScheduleMisses,
): NodeServices {
  const log = logs.subsystem("SERV");
  return {
    ring,
    executive,
    scheduleMisses,
    leave: async (hurry) => {
      log("notice", "Unloading all Corosync service engines.");
      await executive.close(AbortSignal.any([hurry, AbortSignal.timeout(LEAVE_DEADLINE_MS)]));
      await ring.leave();
      crypto?.envelope.wipe();
    },
    abandon: async () => {
      await executive.close(AbortSignal.abort());
      await ring.close();
      crypto?.envelope.wipe();
    },
  };
}
