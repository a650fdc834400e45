import { EventEmitter } from "node:events";
import type { CryptoLibrary } from "@corosync/crypto";
import {
  BOOLEAN,
  CHECKED_LATER,
  checkOptions,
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
import { LOGGER, MEMBERS, TRANSPORT } from "./option-schemas.ts";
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
  /** The id of this node: 1 to 2^32 - 1, unique in the cluster. */
  readonly nodeId: number;
  /**
   * All nodes that may be in the ring, this one included: at most 384, each with a numeric IP address of its own. Any
   * other node that keeps sending to this one causes a process warning of the type "ClusterWarning".
   */
  readonly members: readonly Member[];
  readonly transport: OpenTransport;
  /**
   * At least 32 random characters, the same for all members; `openssl rand -hex 32` makes one. Packets are encrypted and
   * authenticated with a key that is derived from it. To change it, restart the members one by one with `[new, old]`,
   * and then again with `new` alone. The value undefined, as from an environment variable that is not set, is refused.
   * A member with another secret causes a process warning of the type "ClusterWarning".
   */
  readonly secret?: string | readonly string[] | undefined;
  /**
   * Allows a ring on addresses other than loopback that has neither a `secret` nor an `envelope`. Anyone who can reach
   * its port can then read and forge its messages. Default false.
   */
  readonly insecure?: boolean;
  /** The library that encrypts with `secret`. Members may differ in it. Default "openssl". */
  readonly cryptoLibrary?: CryptoLibrary;
  /**
   * Opens the ring for `startExecutive` of `@corosync/executive`. It then joins the other members only when the
   * executive starts, because they wait for its services from that moment on. It carries only the messages of services,
   * so `multicast` is refused. All members must run an executive. Default false.
   */
  readonly forExecutive?: boolean;
  /** Timeouts, window size and other settings. Omitted ones get Corosync's defaults, except as `windowScale` says. */
  readonly settings?: TotemSettings;
  /**
   * The directory that stores the last ring sequence, so that none is used twice. Without it, sequences start from the
   * wall clock in milliseconds, which must then not be set back between two runs.
   */
  readonly ringIdDirectory?: string;
  /**
   * The most bytes of unread events to queue. Only a reader's synchronous work slows the ring. A node that falls further
   * behind leaves, and its iteration throws after the last event. Default 64 MiB.
   */
  readonly maxQueuedBytes?: number;
  /** Aborts the wait for the first ring. */
  readonly signal?: AbortSignal;
  /** A pino logger. Its child `{ subsys: "TOTEM" }` gets the ring's messages, which are worded as in Corosync. */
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
  ringIdDirectory: STRING,
  maxQueuedBytes: CHECKED_LATER,
  signal: SIGNAL,
  logger: LOGGER,
};

/**
 * Joins or forms a ring, without a daemon: ordered, reliable multicast with membership among
 * processes. Resolves when the first ring, perhaps of this node alone, is formed; see `waitForMembers`.
 * All members must use `createRing`: nothing here answers the services of a Corosync daemon.
 *
 * With `forExecutive` it resolves as soon as the transport is open. The ring then has no members and no events until it
 * is passed to `startExecutive`.
 *
 * @throws TypeError or RangeError for an invalid option, RingIdFileError, CipherSuiteError, the transport's error when
 *   it cannot be opened, or the signal's reason
 */
export async function createRing(options: CreateRingOptions): Promise<JoinedRing> {
  const misplaced = Object.keys(options ?? {}).find(isSetting);
  if (misplaced !== undefined)
    throw new TypeError(`"${misplaced}" is not an option; pass it as settings.${misplaced}`);
  checkOptions(options, OPTIONS, ["nodeId", "members", "transport"]);
  const { nodeId, members, settings = {}, signal, ringIdDirectory, forExecutive = false } = options;
  signal?.throwIfAborted();
  if (options.maxQueuedBytes !== undefined) checkQueuedBytes(options.maxQueuedBytes);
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
  const ringIds =
    ringIdDirectory === undefined ? FROM_THE_CLOCK : new RingIdFile(ringIdDirectory, nodeId, mustGrow);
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
