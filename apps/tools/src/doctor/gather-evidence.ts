import { dirname, isAbsolute, join, resolve } from "node:path";
import { env, geteuid } from "node:process";
import { historyFileName, otherHostOfExits, parseExits } from "@corosync/cmap/internal";
import { type Configuration, checkFile, type Finding, loadConfig, readAuthkey } from "@corosync/config";
import { inlineKey, inlineKeyWarning, isLoopback, listedHost, nodelistOf } from "@corosync/config/internal";
import type { Authkey } from "@corosync/crypto";
import { AuthkeyError } from "@corosync/crypto";
import { authkeyFromConfig } from "@corosync/crypto/internal";
import { boundUdpSockets, isArpUnanswered, lookUpRoute, type Route } from "@corosync/host-network";
import { shellWord } from "@corosync/support";
import { DEFAULT_PATHS, MAX_CONFIG_FILE_BYTES } from "@corosync/support/defaults";
import { bootId, readBounded } from "@corosync/support/system";
import { isProxmoxHost } from "../proxmox.ts";
import { askDaemon, parseHistory } from "./ask-daemon.ts";
import { readDaemonLog } from "./daemon-log.ts";
import {
  configurationFile,
  type DaemonProcess,
  daemonVariable,
  findDaemons,
  isServedByRoot,
  resolveForDaemon,
} from "./daemon-process.ts";
import { withDefaultEncryption } from "./default-encryption.ts";
import type { DaemonEvidence, Evidence, FileEvidence, LogEvidence, Probe } from "./evidence.ts";
import { isAboutLocalNode } from "./file-causes.ts";
import { compareFile, compareQnetd } from "./file-comparison.ts";
import { readHost, readMacAddresses, readNetworkCounts, unlessStalled } from "./host-evidence.ts";
import { listen } from "./listen.ts";
import { isSuspect, type PeerLink, peerLinks } from "./peer-link.ts";
import { arrivesWhole, isRefused } from "./probe.ts";
import { wasRemoved } from "./removed-node.ts";
import { fileSettings, runningSettings } from "./settings.ts";
import { unboundPortKeys } from "./unbound-ports.ts";

const USUAL_MTU_BYTES = 1500;
const SYSTEMD_START_DIRECTORY = "/";
const DENIED = "Permission denied";
/** The bounds of the capture time. Knet sends a ping every quarter of the token timeout. */
const LISTEN_MIN_MS = 1500;
const LISTEN_MAX_MS = 10_000;
/** Long enough for two "port unreachable", of which Linux sends one a second. */
const LISTEN_SUSPECT_MS = 2500;
/** Longer than the second that Linux may take before it sends the next "port unreachable". */
const PORT_PROBE_MS = 1400;

/**
 * Collects the evidence for a diagnosis: first what the daemons say and measure, then what this machine sees.
 * @param path the path of corosync.conf, or null for the running daemon's file or else the default
 * @param sinceMs the time from which events count, in ms since 1970
 * @param waitFor called before each slow step, with a description of what it waits for
 */
export async function gatherEvidence(
  path: string | null,
  sinceMs: number,
  waitFor: (what: string) => void,
): Promise<Evidence> {
  const unknown: string[] = [];
  // A socket directory may belong to any of several nodes on this machine, so that no process can be matched to it.
  const process = env["COROSYNC_SOCKET_DIR"] ? null : (findDaemons()[0] ?? null);
  const countsBefore = readNetworkCounts();
  waitFor("the daemon and the reports of the other nodes");
  const { daemon: asked, keys, histories } = await askDaemon(process, sinceMs);
  const answers = asked.state === "answers" ? asked : null;
  const windowMs = Math.round(Date.now() - sinceMs);
  // Every corosync.conf has this key.
  const isEmbedded = keys !== null && !keys.has("totem.version");
  const filePath = path ?? answers?.file?.path ?? configurationFile(process) ?? DEFAULT_PATHS.configFile;
  const isRoot = geteuid?.() === 0;
  const isForeign =
    isRoot &&
    path === null &&
    Boolean(answers?.file) &&
    filePath !== DEFAULT_PATHS.configFile &&
    !isServedByRoot(env["COROSYNC_SOCKET_DIR"]);
  // Root's working directory counts only for a file that root has named, as in `corosync -t`.
  const knownStart = isRoot && path === null ? resolveForDaemon(".", process) : ".";
  const startDirectory = knownStart ?? SYSTEMD_START_DIRECTORY;
  const needsName = isForeign || (knownStart === null && keys !== null && hasRelativePath(keys));
  if (needsName)
    unknown.push(
      isForeign
        ? "the configuration file and the log: the doctor cannot verify that the daemon runs as root, so specify the configuration file with -c"
        : "the configuration file and the log: the configuration contains a relative path, so run the doctor in the directory in which the daemon was started, and specify the file with -c",
    );
  const hasFile =
    path !== null || !(needsName || isEmbedded || (keys === null && env["COROSYNC_SOCKET_DIR"]));

  waitFor("the addresses of the names in the configuration");
  // Our daemon does not need the other nodes' names to resolve, and reports those that do not.
  const allowUnresolved = answers?.isC === false;
  const [loaded, checked] = hasFile
    ? await Promise.all([
        loadConfig(filePath, { allowUnresolved, startDirectory }),
        checkFile(filePath, { startDirectory }),
      ])
    : [null, []];
  const findings = checked.filter(
    (one) =>
      !(
        allowUnresolved &&
        loaded?.configuration &&
        (one.text.includes("Cannot resolve node address") || isAboutLocalNode(one))
      ),
  );
  const asWritten = loaded?.configuration ?? null;
  const configuration =
    asWritten && answers?.isC && keys ? withDefaultEncryption(asWritten, keys) : asWritten;
  const written = configuration === null ? null : fileSettings(configuration);
  const settings = answers === null ? written : runningSettings(answers, written);
  const stateDirectory = resolve(
    startDirectory,
    configuration?.system.stateDirectory ?? DEFAULT_PATHS.stateDirectory,
  );
  const { key, warning, keyFile }: ReturnType<typeof keyOf> =
    configuration === null ? { key: null, warning: null } : keyOf(configuration, stateDirectory, unknown);
  if (!isRoot && findings.some(({ text }) => text.includes(DENIED)))
    unknown.push(
      "whether the configuration is valid: this user cannot read all the files that the configuration refers to",
    );
  const file: FileEvidence = {
    path: filePath,
    findings: findings.map(fileFinding).filter(({ text }) => isRoot || !text.includes(DENIED)),
    configVersion: Number(configuration?.configVersion ?? 0),
    isRemoved:
      asked.state === "absent" &&
      findings.some(isAboutLocalNode) &&
      (await wasRemoved(filePath, startDirectory)),
    keyWarning: warning ?? (configuration && inlineKeyWarning(configuration.cmap)),
    ...(keyFile !== undefined && { keyFile }),
    isProxmox: filePath === DEFAULT_PATHS.configFile && (await unlessStalled(isProxmoxHost(), true)),
    ...(configuration && answers && (await compareQnetd(configuration, unknown))),
    ...(written && { links: written.links }),
    ...(configuration && { nodelist: nodelistOf(configuration.cmap) }),
    ...(configuration && keys
      ? await compareFile(configuration, keys, answers?.isC === true)
      : { notLoaded: [] }),
  };

  waitFor("this machine's log, disks and interfaces");
  const logPath = configuration === null ? null : logFile(configuration, process);
  // A disk that keeps the daemon waiting would keep the doctor waiting, too.
  const usesStateDirectory = hasFile && !answers?.stall;
  const directories = [
    ...(usesStateDirectory ? [{ use: "state", path: stateDirectory } as const] : []),
    ...(logPath === null ? [] : [{ use: "log", path: dirname(logPath) } as const]),
    ...(process === null ? [] : [{ use: "shared memory", path: "/dev/shm" } as const]),
  ];
  const [host, log] = await Promise.all([
    readHost(directories, countsBefore),
    hasFile ? readDaemonLog(logPath, daemonVariable(process, "TZ")) : null,
  ]);
  const daemon =
    asked.state === "absent" && hasFile
      ? { ...asked, exits: await readExits(stateDirectory, configuration) }
      : withLogEvents(asked, log, process, windowMs);
  // Many hosts do not start the daemon after a fencing.
  const stored =
    asked.state === "absent" && settings !== null
      ? parseHistory(settings.nodeId, await readStateFile(stateDirectory, historyFileName(settings.nodeId)))
      : null;
  // The table is read twice, because a socket that closes during a read can hide another.
  const readSockets = () => [...boundUdpSockets(), ...boundUdpSockets()];
  const unbound =
    answers?.isC && configuration !== null && settings !== null
      ? unboundPortKeys(configuration.links, settings, host.interfaces, readSockets())
      : [];
  const local: Evidence = {
    ...{ windowMs, settings, host, daemon, log, unknown },
    histories: stored === null ? histories : [stored],
    ...{
      file: hasFile
        ? {
            ...file,
            notLoaded: [...file.notLoaded, ...unbound],
            ...(file.restartKeys && { restartKeys: [...file.restartKeys, ...unbound] }),
          }
        : null,
      traffic: null,
      probes: {},
    },
  };
  // Without a responding daemon, traffic and probes would show nothing useful.
  if (settings === null || daemon.state !== "answers") return local;
  const evidence = { ...local, host: { ...host, routes: await lookUpRoutes(peerLinks(local), unknown) } };

  waitFor("packets from the other nodes");
  const peers = peerLinks(evidence);
  const wantedMs = peers.some(isSuspect) ? Math.max(LISTEN_SUSPECT_MS, daemon.tokenMs * 0.7) : 0;
  const listenMs = Math.min(LISTEN_MAX_MS, Math.max(LISTEN_MIN_MS, wantedMs));
  if (configuration === null)
    unknown.push(
      `the traffic from the other nodes: ${hasFile ? "the doctor cannot find the cluster's key, because the configuration file is invalid" : needsName ? "the doctor does not know the cluster's key" : "only the program that runs this node has the cluster's key"}`,
    );
  const [traffic, sizes] = await Promise.all([
    configuration === null ? null : listen(settings, key, listenMs, unknown),
    Promise.all(
      peers.map((peer) =>
        isSuspect(peer) || !peer.device || !canProbe(peer)
          ? null
          : arrivesWhole(peer.address, peer.device.mtuBytes ?? USUAL_MTU_BYTES, listenMs),
      ),
    ),
  ]);
  const probes: Record<string, Probe> = {};
  await Promise.all(
    peerLinks({ ...evidence, traffic }).map(async (peer, index) => {
      const isPortClosed = await hasClosedPort(peer);
      probes[`${peer.nodeId}.${peer.link}`] = {
        largePackets: sizes[index] ?? null,
        isPortClosed,
        isArpUnanswered: peer.device !== undefined && isArpUnanswered(peer.address, peer.device.name),
      };
    }),
  );
  const macAddresses = await readMacAddresses(peers, daemon.nodeId);
  return { ...evidence, host: { ...evidence.host, macAddresses }, traffic, probes };
}

/** Looks up one route after the other, because each takes a process. */
async function lookUpRoutes(peers: readonly PeerLink[], unknown: string[]): Promise<Record<string, Route>> {
  const routes: Record<string, Route> = {};
  for (const { nodeId, link, localAddress, address, port, device } of peers) {
    if (localAddress === null || device?.state !== "up" || isLoopback(address)) continue;
    const route = await lookUpRoute(localAddress, address, port);
    if (route.kind === "unknown") {
      unknown.push(`which interface sends the packets to the other nodes: ${route.reason}`);
      break;
    }
    routes[`${nodeId}.${link}`] = route;
    if (route.kind !== "vrf") continue;
    const text = `the routes, ports and packet sizes of link ${link}: ${localAddress} is in the VRF ${route.name}, and the doctor cannot tell whether the daemon runs in that VRF. Check with "ip vrf pids ${shellWord(route.name)}"`;
    if (!unknown.includes(text)) unknown.push(text);
  }
  return routes;
}

function hasRelativePath(keys: ReadonlyMap<string, string | number>): boolean {
  const paths = ["system.state_dir", "logging.logfile"].map((key) => keys.get(key));
  return paths.some((path) => typeof path === "string" && !isAbsolute(path));
}

function logFile({ cmap }: Configuration, process: DaemonProcess | null): string | null {
  const path = cmap.string("logging.to_logfile") === "yes" ? cmap.string("logging.logfile") : undefined;
  return path === undefined ? null : resolveForDaemon(path, process);
}

function fileFinding({ severity, file, line, key, text, reason, suggestion }: Finding) {
  return { severity, location: line === null ? file : `${file}:${line}`, key, text, reason, suggestion };
}

/** The ring's key, when there is one that this user can read. */
function keyOf(
  { crypto, cmap }: Configuration,
  stateDirectory: string,
  unknown: string[],
): { readonly key: Authkey | null; readonly warning: string | null; readonly keyFile?: string } {
  const { keySource } = crypto;
  if (keySource.from === "none") return { key: null, warning: null };
  if (keySource.from === "configuration") return { key: authkeyFromConfig(inlineKey(cmap)!), warning: null };
  try {
    const keyFile = resolve(stateDirectory, keySource.path);
    return { ...readAuthkey(keyFile), keyFile };
  } catch (error) {
    if (!(error instanceof AuthkeyError)) throw error;
    unknown.push(`whether the other nodes have the same key: ${error.message}`);
    return { key: null, warning: null };
  }
}

/** Reads how our daemon's last runs on this host ended. */
async function readExits(stateDirectory: string, configuration: Configuration | null) {
  const lines = (await readStateFile(stateDirectory, "last_exits")).split("\n");
  const other =
    configuration && otherHostOfExits(lines, listedHost(configuration.cmap, configuration.nodeId));
  return other === null ? parseExits(lines, Date.now(), bootId()) : [];
}

/** Returns an empty text for a file that cannot be read. */
function readStateFile(stateDirectory: string, name: string): Promise<string> {
  return unlessStalled(
    readBounded(join(stateDirectory, name), MAX_CONFIG_FILE_BYTES).then(String, () => ""),
    "",
  );
}

/** C keeps no times of rings and link failures, so they are taken from its log. */
function withLogEvents(
  daemon: DaemonEvidence,
  log: LogEvidence | null,
  process: DaemonProcess | null,
  windowMs: number,
): DaemonEvidence {
  if (daemon.state !== "answers" || daemon.rings !== null) return daemon;
  // A log without the daemon's first ring is not this daemon's, or has been rotated.
  const events = log?.events?.rings.length ? log.events : null;
  const links = daemon.links.map((one) => ({
    ...one,
    failuresAgoMs: (events?.linkFailures ?? [])
      .filter(({ nodeId, link, agoMs }) => nodeId === one.nodeId && link === one.link && agoMs <= windowMs)
      .map(({ agoMs }) => agoMs),
  }));
  const rings = events?.rings.filter(({ agoMs }) => agoMs <= windowMs) ?? null;
  return { ...daemon, links, rings, uptimeMs: process?.uptimeMs ?? null };
}

/** The port of a link that does not work is probed only if no daemon has been heard there. */
async function hasClosedPort(peer: PeerLink): Promise<boolean> {
  const { address, port, traffic, report } = peer;
  if (!isSuspect(peer)) return false;
  if (traffic?.closedPorts.includes(port)) return true;
  const isSilent = report === null && !traffic?.received.total;
  return isSilent && canProbe(peer) && isRefused(address, port, 0, PORT_PROBE_MS);
}

/** Outside a link's VRF, the doctor's packets would take another path, perhaps to another machine. */
function canProbe({ route }: PeerLink): boolean {
  return route?.kind !== "vrf";
}
