import {
  ask,
  decodeResponse,
  encodeRequest,
  type ServiceConnector,
  type Subscription,
  type SubscriptionEvent,
  subscribe,
} from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { REQUEST_ID, SHUTDOWN_FLAGS } from "../protocol/message-ids.ts";
import { decodeNodeAddresses } from "../protocol/node-addresses.ts";
import { type CfgNodeStatus, decodeNodeStatus, NODE_STATUS_VERSION } from "../protocol/node-status.ts";
import {
  killNodeRequest,
  localGetResponse,
  nodeAddressesRequest,
  nodeStatusRequest,
  replyToShutdownRequest,
  trackStartRequest,
  tryShutdownRequest,
} from "../protocol/requests.ts";
import { decodeRingStatus, type RingStatusEntry } from "../protocol/ring-status.ts";
import { REASON_MAX_BYTES } from "../protocol/text-fields.ts";
import { type ShutdownKind, type ShutdownTest, shutdownTestKind } from "./shutdown-test.ts";

/**
 * The client of the administration service (cfg), available as `cluster.cfg`. It reads the status of nodes and links,
 * reloads the configuration, and shuts down or kills nodes.
 *
 * Every method throws a CsError if the daemon refuses the request or the connection is lost. If the method's `signal`
 * aborts, the method throws the signal's reason.
 *
 * @example
 * ```ts
 * import { connect } from "@corosync/client";
 *
 * const cluster = await connect();
 * const status = await cluster.cfg.nodeStatus(2);
 * console.log("node 2 is reachable:", status.reachable);
 * await cluster.cfg.reload(); // every node reads its corosync.conf again
 * await cluster.close();
 * ```
 */
export class CfgClient {
  readonly #connector: ServiceConnector;

  constructor(connector: ServiceConnector) {
    this.#connector = connector;
  }

  /** Returns the id of the node that this program is connected to. */
  async localNodeId(signal?: AbortSignal): Promise<number> {
    const request = encodeBareRequest(REQUEST_ID.localGet);
    const response = await this.#ask(request, "cfg local_get", signal);
    return decodeResponse(response, localGetResponse, "cfg local_get").nodeId;
  }

  /** Returns the address and status of each network link of this node. */
  async ringStatus(signal?: AbortSignal): Promise<RingStatusEntry[]> {
    const request = encodeBareRequest(REQUEST_ID.ringStatus);
    return decodeRingStatus(await this.#ask(request, "cfg ring_status_get", signal));
  }

  /**
   * Returns the status of a node and of its links.
   * @throws CsError CS_ERR_FAILED_OPERATION for a node that knet does not know
   */
  async nodeStatus(nodeId: number, signal?: AbortSignal): Promise<CfgNodeStatus> {
    const fields = { nodeId, version: NODE_STATUS_VERSION };
    const request = encodeRequest(REQUEST_ID.nodeStatus, nodeStatusRequest, fields);
    return decodeNodeStatus(await this.#ask(request, "cfg node_status_get", signal));
  }

  /**
   * Returns the configured addresses of a node, one for each link. Pass 0 as `nodeId` for the local node.
   *
   * @throws CsError CS_ERR_NOT_EXIST for an unknown node
   */
  async nodeAddresses(nodeId: number, signal?: AbortSignal): Promise<string[]> {
    const request = encodeRequest(REQUEST_ID.nodeAddresses, nodeAddressesRequest, { nodeId });
    const response = await this.#ask(request, "cfg get_node_addrs", signal);
    return decodeNodeAddresses(response).addresses.map(addressText);
  }

  /**
   * Makes every node read its configuration file again, and resolves when the local node has done so.
   *
   * The local node reports details in its configuration map. `config.reload_restart_keys` lists the changed keys that
   * take effect only after a restart, and `config.reload_error_message` says what failed. The other nodes write the
   * same information to their logs.
   *
   * If the file has a new key, cipher or hash, the call also waits until the new settings are in use. It stops waiting
   * after 10 s, and `config.reload_error_message` then names the members that have not loaded them.
   *
   * @throws CsError CS_ERR_INVALID_PARAM if the local node cannot use its file
   */
  async reload(signal?: AbortSignal): Promise<void> {
    await this.#askOnOwnConnection(encodeBareRequest(REQUEST_ID.reloadConfig), "cfg reload_config", signal);
  }

  /** Makes the daemon of this node reopen its log files, as log rotation requires. */
  async reopenLogFiles(signal?: AbortSignal): Promise<void> {
    await this.#ask(encodeBareRequest(REQUEST_ID.reopenLogFiles), "cfg reopen_log_files", signal);
  }

  /**
   * Makes the daemon on a member of the cluster exit immediately, without a clean shutdown. The member may be the local
   * node.
   *
   * @param reason a text that the killed node writes to its log, at most 255 bytes long
   * @throws CsError CS_ERR_NOT_EXIST if the node is not a member
   * @throws RangeError if `reason` is too long
   */
  async kill(nodeId: number, reason: string, signal?: AbortSignal): Promise<void> {
    const bytes = new TextEncoder().encode(reason);
    if (bytes.length > REASON_MAX_BYTES)
      throw new RangeError(`reason must be at most 255 bytes long, but is ${bytes.length}`);
    const request = encodeRequest(REQUEST_ID.killNode, killNodeRequest, { nodeId, reason: bytes });
    await this.#ask(request, "cfg kill_node", signal);
  }

  /**
   * Shuts down the local daemon, provided that the programs that have called `trackShutdown` agree. Resolves once those
   * programs have agreed.
   *
   * @param kind whether the programs are asked, and whether they may refuse. Defaults to `request`.
   * @throws CsError CS_ERR_BUSY if a program refuses or does not answer in time, or CS_ERR_EXIST if another shutdown
   *   request is pending
   */
  async tryShutdown(kind: ShutdownKind = "request", signal?: AbortSignal): Promise<void> {
    const fields = { flags: SHUTDOWN_FLAGS[kind] };
    const request = encodeRequest(REQUEST_ID.tryShutdown, tryShutdownRequest, fields);
    await this.#askOnOwnConnection(request, "cfg try_shutdown", signal);
  }

  /** Subscribes to shutdown requests: while subscribed, this program is asked before the local daemon shuts down. */
  trackShutdown(signal?: AbortSignal): Promise<Subscription<SubscriptionEvent<ShutdownTest>>> {
    let current: ClientConnection | null = null;
    return subscribe<ShutdownTest>(this.#connector, {
      start: async (connection, closing) => {
        current = connection;
        const request = encodeRequest(REQUEST_ID.trackStart, trackStartRequest, { flags: 0 });
        await ask(connection, request, "cfg trackstart", closing);
      },
      decode: (event) => {
        const kind = shutdownTestKind(event);
        const connection = current;
        if (kind === null || connection === null) return null;
        return { type: "shutdownTest", kind, reply: (agree, until) => reply(connection, agree, until) };
      },
      ...(signal === undefined ? {} : { signal }),
    });
  }

  async #ask(request: Uint8Array, operation: string, signal: AbortSignal | undefined): Promise<Uint8Array> {
    return ask(await this.#connector.shared(signal), request, operation, signal);
  }

  /** Sends a slow request on its own connection, because responses come in order and it would delay the others. */
  async #askOnOwnConnection(
    request: Uint8Array,
    operation: string,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const session = await this.#connector.session(
      {
        resume: async (connection, closing) => {
          await ask(connection, request, operation, closing);
        },
        ended: () => undefined,
      },
      signal,
    );
    await session.close();
  }
}

async function reply(
  connection: ClientConnection,
  agree: boolean,
  signal: AbortSignal | undefined,
): Promise<void> {
  const fields = { response: agree ? 1 : 0 };
  const request = encodeRequest(REQUEST_ID.replyToShutdown, replyToShutdownRequest, fields);
  await ask(connection, request, "cfg replyto_shutdown", signal);
}

/** Formats an address of 4 or 16 bytes. The URL parser shortens an IPv6 address as RFC 5952 requires. */
function addressText(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join(".");
  const words = Array.from({ length: 8 }, (_, i) => ((bytes[2 * i]! << 8) | bytes[2 * i + 1]!).toString(16));
  return new URL(`http://[${words.join(":")}]`).hostname.slice(1, -1);
}
