import { ByteSpan } from "@corosync/codec";
import { tryDecode } from "@corosync/codec/internal";
import type { MessageHandler, RequestHandler, ServiceEngine, ServiceHost } from "@corosync/engine";
import type { ServerConnection } from "@corosync/ipc";
import { escapeControls } from "@corosync/support";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import { CFG_SERVICE_ID, CRYPTO_PHASE, RING_FN } from "../protocol/message-ids.ts";
import {
  announcedSuite,
  cryptoReconfigMessage,
  killNodeMessage,
  reloadConfigMessage,
  SHUTDOWN_MESSAGE_BYTES,
} from "../protocol/ring-messages.ts";
import { ClientRequests } from "./client-requests.ts";
import { ConfigurationReload } from "./configuration-reload.ts";
import { CryptoChange } from "./crypto-change.ts";
import type { CfgEnvironment, ReloadOutcome } from "./environment.ts";
import { ShutdownVote } from "./shutdown-vote.ts";

const PHASES: readonly number[] = Object.values(CRYPTO_PHASE);

/** The engine of the administration service (cfg), with the members that other parts of the node use. */
export interface CfgServiceEngine extends ServiceEngine {
  /** The connections of the clients that have asked to be consulted before this node shuts down. */
  readonly shutdownTrackers: readonly ServerConnection[];
  /**
   * Reloads the configuration on this node only, and calls `done` with the result. If the encryption key has changed,
   * the cluster-wide key change begins as it does after any other reload.
   */
  reloadLocally(done: (outcome: ReloadOutcome) => void): void;
}

/**
 * Creates the engine of the administration service (cfg). The service reports the status of nodes and links, reloads
 * the configuration on all nodes, shuts this node down, and kills any node (spec services-quorum-cmap-cfg 6).
 */
export function createCfgEngine(environment: CfgEnvironment): CfgServiceEngine {
  return new CfgEngine(environment);
}

class CfgEngine implements CfgServiceEngine {
  readonly id = CFG_SERVICE_ID;
  readonly name = "corosync_cfg";
  readonly description = "node administration (cfg)";
  readonly subsystem = "CFG";
  readonly ipcName = "cfg";
  readonly unloadPriority = 1;
  readonly sync = null;
  requests: readonly RequestHandler[] = [];
  messages: readonly MessageHandler[] = [];
  #vote: ShutdownVote | null = null;
  #reload: ConfigurationReload | null = null;
  #crypto: CryptoChange | null = null;

  constructor(readonly environment: CfgEnvironment) {}

  start(host: ServiceHost): void {
    const { environment } = this;
    const sendShutdown = () =>
      host.multicast(RING_FN.shutdown, new ByteSpan(new Uint8Array(SHUTDOWN_MESSAGE_BYTES)));
    const crypto: CryptoChange = new CryptoChange(host, environment, () => reload.answerIfDecided());
    const reload = new ConfigurationReload(host, environment, crypto);
    const vote = new ShutdownVote(host, sendShutdown);
    this.#vote = vote;
    this.#reload = reload;
    this.#crypto = crypto;
    this.requests = new ClientRequests(host, environment, vote, reload).handlers();
    this.messages = [
      () => undefined,
      (nodeId, message) => killDelivered(host, environment, nodeId, message),
      (nodeId) => {
        host.log("notice", `Node ${nodeId} is stopping at an administrator's request`);
        if (nodeId === host.nodeId) environment.shutDown();
      },
      (nodeId, message) => reloadDelivered(host, reload, nodeId, message),
      (nodeId, message) => cryptoDelivered(host, crypto, nodeId, message),
    ];
  }

  get shutdownTrackers(): readonly ServerConnection[] {
    return this.#vote?.trackers ?? [];
  }

  reloadLocally(done: (outcome: ReloadOutcome) => void): void {
    this.#reload!.start([done]);
  }

  stop(): void {
    this.#vote?.stop();
    this.#crypto?.stop();
  }

  connectionClosed(connection: ServerConnection): void {
    this.#vote?.disconnected(connection);
    this.#reload?.disconnected(connection);
  }

  configurationChanged(change: ConfigurationChange): void {
    if (change.kind === "regular") this.#crypto?.membersChanged(change.members);
  }

  synchronized(): void {
    this.#crypto?.synchronized();
  }
}

function killDelivered(
  host: ServiceHost,
  environment: CfgEnvironment,
  nodeId: number,
  message: ByteSpan,
): void {
  const fields = tryDecode(killNodeMessage, message);
  if (fields === null) {
    malformed(host, nodeId, "killnode", message);
    return;
  }
  if (fields.nodeId !== host.nodeId) return;
  host.log("notice", `Killed by node ${nodeId} : ${logText(fields.reason)}`);
  environment.die(nodeId);
}

function reloadDelivered(
  host: ServiceHost,
  reload: ConfigurationReload,
  nodeId: number,
  message: ByteSpan,
): void {
  const fields = tryDecode(reloadConfigMessage, message);
  if (fields === null) {
    malformed(host, nodeId, "reload_config", message);
    return;
  }
  const own = nodeId === host.nodeId;
  reload.delivered(nodeId, own ? Number(fields.source.connection) : 0);
}

function cryptoDelivered(host: ServiceHost, crypto: CryptoChange, nodeId: number, message: ByteSpan): void {
  const fields = tryDecode(cryptoReconfigMessage, message);
  if (fields === null) malformed(host, nodeId, "crypto_reconfig", message);
  else if (PHASES.includes(fields.phase)) crypto.delivered(nodeId, fields.phase, announcedSuite(fields));
  else {
    const text = `Node ${nodeId} sent a crypto_reconfig message with the unknown phase ${fields.phase}`;
    host.logRarely("warning", `phase ${nodeId}`, text);
  }
}

function malformed(host: ServiceHost, nodeId: number, name: string, message: ByteSpan): void {
  const text = `Node ${nodeId} sent a malformed ${name} message of ${message.length} bytes`;
  host.logRarely("warning", `${name} ${nodeId}`, text);
}

/** Decodes text from another program and makes it safe to log on one line. */
function logText(bytes: Uint8Array): string {
  return escapeControls(new TextDecoder().decode(bytes));
}
