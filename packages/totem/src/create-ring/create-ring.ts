import { EventEmitter } from "node:events";
import type { CryptoLibrary } from "@corosync/crypto";
import {
  BOOLEAN,
  CHECKED_LATER,
  checkOptions,
  DIRECTORY_OR_FALSE,
  type LogLevel,
  NUMBER,
  OBJECT,
  type OptionSchemas,
  SIGNAL,
  STRING,
} from "@corosync/support";
import { describeQuarantine } from "@corosync/virtual-synchrony/internal";
import type { RingIdStore } from "../driver/ring-id-pause.ts";
import { TotemDriver, type TotemDriverOptions } from "../driver.ts";
import { type Logger, subsystemLogs } from "../logger.ts";
import { memberList, requireDistinctAddresses } from "../member-list.ts";
import type { TotemSettings } from "../ring/totem-config.ts";
import { RingIdFile } from "../ring-id-file.ts";
import { KnetTransport } from "../transport/knet.ts";
import type { Member, OpenTransport, Transport } from "../transport/transport.ts";
import { warnWhileAlone } from "./alone-warning.ts";
import { checkQueuedBytes } from "./event-queue.ts";
import { JoinedRing } from "./joined-ring.ts";
import { checkMembers, LOGGER, MEMBERS, TRANSPORT } from "./option-schemas.ts";
import { protectedTransport } from "./protected-transport.ts";
import { RingError } from "./ring-error.ts";
import type { RingNotices } from "./ring-notices.ts";
import { isSetting, ringConfig } from "./ring-settings.ts";
import { withScaledWindow } from "./scaled-window.ts";
import { emitClusterWarning, warningOfUnlisted, wrongSecretWarner } from "./sender-warnings.ts";
import { offerUnstartedRing, UnstartedRing } from "./unstarted-ring.ts";

/** A packet of this length fits one Ethernet frame, with the headers of IPv6, UDP and knet and with encryption. */
const KNET_UNFRAGMENTED_BYTES = 1360;

/** Stores nothing. Each run begins at the time of day in milliseconds, which grows faster than a ring sequence does. */
const FROM_THE_CLOCK: RingIdStore = { load: () => Date.now(), store: () => undefined };

/** Options of `createRing`. */
export interface CreateRingOptions {
  /** The id of this node. It must be an integer from 1 to 2^32 - 1, and unique in the cluster. */
  readonly nodeId: number;
  /**
   * The member list: all nodes that are allowed in the ring, including this node. At most 384 nodes can be listed, and
   * each needs its own numeric IP address (or, with `udpu`, its own port). If an unlisted node keeps sending packets to
   * this node, a process warning of the type "ClusterWarning" is emitted.
   */
  readonly members: readonly Member[];
  /** The transport that carries the ring's packets, such as `udpu({ port: 5405 })`. */
  readonly transport: OpenTransport;
  /**
   * The shared secret from which the key is derived that encrypts and authenticates all packets. The secret must have
   * at least 32 random characters, and must be the same on all members. You can generate a secret with
   * `openssl rand -hex 32`.
   *
   * To change the secret, restart the members one by one with `[newSecret, oldSecret]`, and then restart them again
   * with `newSecret` alone.
   *
   * An explicit `undefined`, such as the value of an unset environment variable, is rejected. If another member uses a
   * different secret, a process warning of the type "ClusterWarning" is emitted.
   */
  readonly secret?: string | readonly string[] | undefined;
  /**
   * If true, the ring may use non-loopback addresses without a `secret` and without the transport's `envelope` option.
   * Anyone who can reach the ring's port can then read and forge messages. Defaults to false.
   */
  readonly insecure?: boolean;
  /**
   * The cryptographic library that encrypts packets when `secret` is set. Members of the same ring may use different
   * libraries. Defaults to "openssl".
   */
  readonly cryptoLibrary?: CryptoLibrary;
  /**
   * If true, the ring is opened for use by `startExecutive` of `@corosync/executive`, which runs Corosync's services on
   * the ring. Defaults to false.
   *
   * The node then joins the other members only when the executive starts, because the other members wait for the node's
   * services as soon as it has joined. The ring carries only the messages of services, so `multicast` fails. All
   * members must run an executive.
   */
  readonly forExecutive?: boolean;
  /**
   * Timeouts, the window size and other protocol settings. Omitted settings have Corosync's defaults, except that the
   * window is larger and grows; see `windowScale` and `maxWindowScale`.
   */
  readonly settings?: TotemSettings;
  /**
   * The directory in which the node stores the sequence number of its latest ring, so that no ring id is reused after a
   * restart. If omitted or `false`, ring sequence numbers start from the wall clock time in milliseconds. The clock must
   * then not be set back between two runs.
   *
   * An executive keeps the files of its services in this directory too. So a service with `requireQuorum` needs a
   * directory, or an explicit `false` if its data may be lost at a restart.
   */
  readonly ringIdDirectory?: string | false;
  /**
   * The maximum total size of the unread events, in bytes. Defaults to 64 MiB.
   *
   * A slow reader slows the ring down only while it does synchronous work; the ring does not wait for asynchronous
   * work. If the limit is exceeded, this node leaves the ring, and the iterator throws a `RingError` after the last
   * queued event.
   */
  readonly maxQueuedBytes?: number;
  /** A signal that aborts the wait for the first ring. `createRing` then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /**
   * A pino logger. The ring writes its log messages, which resemble those of C Corosync, to the child logger
   * `{ subsys: "TOTEM" }`. If omitted, nothing is logged.
   */
  readonly logger?: Logger;
}

const OPTIONS: OptionSchemas<CreateRingOptions> = {
  nodeId: NUMBER,
  members: MEMBERS,
  transport: TRANSPORT,
  secret: CHECKED_LATER,
  insecure: BOOLEAN,
  cryptoLibrary: STRING,
  forExecutive: BOOLEAN,
  settings: OBJECT,
  ringIdDirectory: DIRECTORY_OR_FALSE,
  maxQueuedBytes: CHECKED_LATER,
  signal: SIGNAL,
  logger: LOGGER,
};

/**
 * Joins or forms a Totem ring, which gives a known set of processes reliable multicast in total order, and agreement on
 * membership. No daemon is needed.
 *
 * The promise resolves when the first ring has formed. This node may be the only member of that ring, so call
 * `waitForMembers` before you send. All members must use `createRing`. A ring cannot be shared with Corosync daemons,
 * because this node would not answer the daemons' services.
 *
 * With `forExecutive`, the promise resolves as soon as the transport is open. The ring then has no members and emits no
 * events until it is passed to `startExecutive`.
 *
 * @example
 * ```ts
 * import { createRing, udpu } from "@corosync/totem";
 *
 * // The two nodes normally run on different machines, and need a `secret` there.
 * const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] }));
 * const transport = udpu({ port: 5405 });
 * const one = await createRing({ nodeId: 1, members, transport });
 * const two = await createRing({ nodeId: 2, members, transport });
 *
 * await one.waitForMembers(2);
 * await one.multicast(Buffer.from("hello"));
 * for await (const event of two) {
 *   if (event.type !== "message") continue;
 *   console.log(`node ${event.nodeId}: ${Buffer.from(event.data)}`); // node 1: hello
 *   break;
 * }
 * await Promise.all([one.leave(), two.leave()]);
 * ```
 * @throws TypeError or RangeError if an option is invalid
 * @throws RingIdFileError if the file in `ringIdDirectory` cannot be created
 * @throws CipherSuiteError if encryption cannot be set up
 * @throws the transport's error if the transport cannot be opened
 * @throws the signal's reason if `signal` aborts
 */
export async function createRing(options: CreateRingOptions): Promise<JoinedRing> {
  const misplaced = Object.keys(options ?? {}).find(isSetting);
  if (misplaced !== undefined)
    throw new TypeError(`"${misplaced}" is not an option; pass it as settings.${misplaced}`);
  checkOptions(options, OPTIONS, ["nodeId", "members", "transport"]);
  const { nodeId, members, settings = {}, signal, ringIdDirectory, forExecutive = false } = options;
  signal?.throwIfAborted();
  if (options.maxQueuedBytes !== undefined) checkQueuedBytes(options.maxQueuedBytes);
  checkMembers(members);
  requireDistinctAddresses(members);
  const notices: RingNotices = new EventEmitter();
  const open = warningOfUnlisted(
    protectedTransport(options, (address) => notices.emit("undecryptable", address)),
    emitClusterWarning,
  );
  const logs = subsystemLogs(options.logger);
  const log = (level: LogLevel, text: string) => logs("TOTEM", level, text);
  // A service may derive fencing tokens from the ring sequence, which must then survive a power cut.
  const mustGrow = forExecutive;
  const ringIds = ringIdDirectory ? new RingIdFile(ringIdDirectory, nodeId, mustGrow) : FROM_THE_CLOCK;
  // The window's scale depends on the packet length, which only the open transport knows. The transport may size its
  // buffers by the configuration that it is opened with, so the final one must not have a larger scale.
  const { netMtuBytes } = ringConfig(members.length, settings);
  const input = {
    nodeId,
    config: ringConfig(members.length, withScaledWindow(settings, netMtuBytes)),
    members: memberList(nodeId, members),
    log,
  };
  const transport = await open(input);
  const windowPacketBytes = Math.max(netMtuBytes, transport.packetBytes);
  const driverOptions: TotemDriverOptions = {
    ...input,
    config: ringConfig(members.length, withScaledWindow(settings, windowPacketBytes)),
    packetBytes: fullPacketBytes(transport, settings),
    transitions: forExecutive ? "synchronized" : "immediate",
    ringIds,
    onFatal: (error) => notices.emit("fatal", error),
    onStalled: () => notices.emit("stalled"),
    onQuarantine: (event) => {
      if (event.event === "began") emitClusterWarning(describeQuarantine(event));
    },
  };
  const driver = new TotemDriver(driverOptions, transport);
  const ring = new JoinedRing(driver, {
    settings,
    windowPacketBytes,
    maxQueuedBytes: options.maxQueuedBytes,
    forExecutive,
    onMemberList: () => notices.emit("memberList"),
  });
  notices.on("fatal", (error) => ring.fail(new RingError("CS_ERR_LIBRARY", error.message, { cause: error })));
  notices.on(
    "undecryptable",
    wrongSecretWarner(() => driver.members),
  );
  const stopWatching = warnWhileAlone(driver, emitClusterWarning);
  void ring.closed.then(stopWatching);
  if (forExecutive) {
    offerUnstartedRing(ring, new UnstartedRing(driver, notices, ringIdDirectory));
    return ring;
  }
  try {
    driver.start();
    await ring.waitForMembers(1, { signal });
  } catch (error) {
    await ring.leave();
    throw error;
  }
  return ring;
}

/**
 * The length to which the ring fills its packets. Knet adds its headers to `netMtuBytes`, so with Corosync's default it
 * would send each full packet as two datagrams. The shorter length is derived from knet's headers and so suits no other
 * transport. `fragmentBytes` cannot replace it, because that changes with the path while the ring's length is fixed.
 */
function fullPacketBytes(transport: Transport, { netMtuBytes }: TotemSettings): number {
  return transport instanceof KnetTransport && netMtuBytes === undefined
    ? KNET_UNFRAGMENTED_BYTES
    : transport.packetBytes;
}
