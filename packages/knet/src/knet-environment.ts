import type { ByteSpan } from "@corosync/codec";
import type { FillRandom } from "@corosync/crypto";
import type { LogLevel } from "@corosync/support";
import type { LinkPolicy } from "./host.ts";
import type { LinkTimes } from "./link.ts";

/** A host of a knet network, which can be the local host or a remote host. */
export interface KnetHost {
  /** The id of the host, from 1 to 65535. */
  readonly hostId: number;
  /**
   * The host's numeric IP addresses in canonical form, indexed by link number. An entry is null if the host is not on
   * that link.
   */
  readonly addresses: readonly (string | null)[];
}

/** The configuration of a `KnetCore`: the hosts, and the settings of the links that connect them. */
export interface KnetTopology {
  /** The id of the local host. */
  readonly hostId: number;
  readonly hosts: readonly KnetHost[];
  /** The settings of up to 8 links, indexed by link number. The entry for an unused number is null. */
  readonly links: readonly (LinkTimes | null)[];
  readonly policy: LinkPolicy;
  /**
   * Enables four improvements that libknet does not have. Defaults to true.
   *
   * - Unanswered pings are repeated.
   * - Messages avoid lossy or slow links.
   * - A link that has failed must answer several pings in a row before it is used again (probation).
   * - The path MTU is tested between the periodic searches.
   */
  readonly measuresLinks?: boolean;
  /** A fixed MTU, including the IP header, or 0 to discover the MTU. */
  readonly mtuBytes: number;
  readonly mtuSearchIntervalMs: number;
}

/**
 * A batch of datagrams in one buffer. Datagram `i` occupies `lengths[i]` bytes of `bytes`, starting at `offsets[i]`.
 */
export interface Datagrams {
  bytes: Uint8Array;
  readonly offsets: Uint32Array;
  readonly lengths: Uint32Array;
  count: number;
  /**
   * Whether the socket may pass several of the datagrams to the kernel as a single buffer (UDP segmentation offload).
   * Defaults to true.
   */
  maySegment?: boolean;
}

/**
 * Called when this machine fails to send datagrams to a host. `datagrams` is the number of unsent datagrams, and `code`
 * is the system's error code, such as `EPERM`.
 */
export type SendRefused = (hostId: number, datagrams: number, code: string) => void;

/**
 * Optional callbacks that report what knet observes about other hosts. They are meant for applications that detect
 * failures or retransmit messages.
 */
export interface HostEvents {
  /**
   * Called when there is evidence that a host's process has terminated:
   *
   * - "refused": the host answers with ICMP "port unreachable" on every link that is up. A firewall can cause this too.
   * - "restarted": a new process has replaced the previous process on that host.
   */
  suspect?(hostId: number, evidence: "refused" | "restarted"): void;
  /**
   * Called when a packet from another host proves that this machine was restored from a snapshot. This process has then
   * forgotten the messages that it received after the snapshot.
   */
  restored?(): void;
  /**
   * Called for each ping, MTU probe or answer that arrives from a host. After a host has restarted, the calls resume
   * only when the new process has sent a message.
   */
  heard?(hostId: number): void;
  /**
   * Called when knet has switched to different links for messages to a host. Messages that were sent shortly before may
   * have been lost.
   */
  pathChanged?(hostId: number): void;
  /**
   * Called for each datagram from an IP address that belongs to no configured host. The datagram is dropped without
   * being read.
   */
  unlisted?(address: string): void;
  /**
   * Called for each packet that comes from the address of a configured host, but carries a host id that is not
   * configured. The packet is dropped.
   */
  unknownHost?(hostId: number): void;
  /**
   * Called for each datagram that comes from the address of a configured host, but fails decryption or authentication.
   */
  undecryptable?(address: string): void;
}

/**
 * The interface through which `KnetCore` uses the network and the clock, and reports events. These methods may send
 * messages, but must not call `KnetCore.receive`.
 */
export interface KnetEnvironment extends HostEvents {
  /** Returns the time of a monotonic clock in milliseconds, including fractions. */
  now(): number;
  /**
   * The source of random bytes for replay protection, which uses them for its nonces and for the index that identifies
   * this process.
   */
  readonly fillRandom: FillRandom;
  /**
   * Sends every datagram to each of the given hosts on one link, and drops the datagrams that cannot be sent. Returns
   * true if the datagrams' buffer is still in use after the call. The caller passes the same `hostIds` array until the
   * set of hosts changes.
   */
  send(link: number, hostIds: readonly number[], datagrams: Datagrams, refused: SendRefused): boolean;
  /**
   * Sends one datagram from a separate socket that is connected to the host. Provide this function if only a connected
   * socket can detect ICMP "port unreachable" errors, as is the case with Node's own sockets.
   */
  readonly sendConnected?: ((link: number, hostId: number, datagram: Uint8Array) => void) | undefined;
  /**
   * Called when UDP segmentation offload is suspended on a link for `ms` milliseconds, because messages on that link
   * keep getting lost.
   */
  segmentationSuspended?(link: number, ms: number): void;
  /**
   * Returns the current MTU of the route to an address on a link, including the IP header, or null if the MTU is
   * unknown. If it is unknown, MTU discovery tries 1500 bytes.
   */
  routeMtuBytes?(link: number, address: string): number | null;
  /** Called with each received message. The message is valid only during the call. */
  deliver(message: ByteSpan, hostId: number): void;
  /** Called when a host becomes reachable or unreachable. */
  reachable(hostId: number, reachable: boolean): void;
  /**
   * Called with `isOneWay` set to true when a link becomes one-way: the remote host's packets arrive, but the remote
   * host does not receive this host's packets. Called with false when the remote host answers again.
   */
  oneWay(hostId: number, link: number, isOneWay: boolean): void;
  /** Called with each log line. Lines about the state of a link have the same format as in libknet. */
  log(level: LogLevel, text: string): void;
}
