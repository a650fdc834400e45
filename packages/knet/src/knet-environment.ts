import type { ByteSpan } from "@corosync/codec";
import type { FillRandom } from "@corosync/crypto";
import type { LogLevel } from "@corosync/support";
import type { LinkPolicy } from "./host.ts";
import type { LinkTimes } from "./link.ts";

/** A node of the network, remote or local. */
export interface KnetHost {
  /** The id of the host, from 1 to 65535. */
  readonly hostId: number;
  /** The numeric address on each link, in canonical form, or null where the host is not on the link. */
  readonly addresses: readonly (string | null)[];
}

/** The hosts, and the links to each. */
export interface KnetTopology {
  /** The id of the local host. */
  readonly hostId: number;
  readonly hosts: readonly KnetHost[];
  /** Up to 8 links, indexed by link number. An unused number has null. */
  readonly links: readonly (LinkTimes | null)[];
  readonly policy: LinkPolicy;
  /**
   * Whether to repeat unanswered pings, avoid lossy or slow links, put failed links on probation, and test the MTU
   * between searches. Default true; libknet does none of these.
   */
  readonly measuresLinks?: boolean;
  /** A fixed MTU, including the IP header, or 0 to discover the MTU. */
  readonly mtuBytes: number;
  readonly mtuSearchIntervalMs: number;
}

/** Datagrams that share one buffer. */
export interface Datagrams {
  bytes: Uint8Array;
  readonly offsets: Uint32Array;
  readonly lengths: Uint32Array;
  count: number;
  /** Whether the socket may pass several of the datagrams to the kernel as one (UDP segmentation offload). Default true. */
  maySegment?: boolean;
}

/** Is called for datagrams to a host that this machine refuses to send, with their number and a code such as `EPERM`. */
export type SendRefused = (hostId: number, datagrams: number, code: string) => void;

/** What the links show about a host, for a user that detects failures or retransmits. */
export interface HostEvents {
  /**
   * Called when there is evidence that a host's process has ended: every link that is up says "port unreachable"
   * ("refused"), or a new process has replaced it ("restarted"). A firewall can cause the former.
   */
  suspect?(hostId: number, evidence: "refused" | "restarted"): void;
  /** Called when a host proves that this machine was restored from a snapshot, and so has forgotten what it received. */
  restored?(): void;
  /** Called for each ping, probe or answer from a host, unless it has restarted and has not sent a message since. */
  heard?(hostId: number): void;
  /** Called when messages to a host take other links from now on. Those that were just sent may have been lost. */
  pathChanged?(hostId: number): void;
  /** Called for each datagram, which is dropped unread, from a numeric address that no host has. */
  unlisted?(address: string): void;
  /** Called for each frame, which is dropped, that comes from the address of a host but has an id that no host has. */
  unknownHost?(hostId: number): void;
  /** Called for each datagram from the address of a host that the envelope cannot open. */
  undecryptable?(address: string): void;
}

/** The core's interface to the outside world. Its methods may send messages, but must not call `receive`. */
export interface KnetEnvironment extends HostEvents {
  /** Monotonic time in ms, with fractions. */
  now(): number;
  /** The source of the index and the nonces of replay protection. */
  readonly fillRandom: FillRandom;
  /**
   * Sends every datagram to each of these hosts on a link, and drops those that cannot be sent. Returns whether the
   * buffer is still in use after the call. `hostIds` remains the same array until the set of hosts changes.
   */
  send(link: number, hostIds: readonly number[], datagrams: Datagrams, refused: SendRefused): boolean;
  /**
   * Sends one datagram from another socket, which is connected to the host. Provide it if only such a socket can detect
   * `portUnreachable`, as with Node's own.
   */
  readonly sendConnected?: ((link: number, hostId: number, datagram: Uint8Array) => void) | undefined;
  /** Called when messages on a link keep getting lost, so that their datagrams are not segmented for `ms` milliseconds. */
  segmentationSuspended?(link: number, ms: number): void;
  /** The current MTU of the route to an address on a link, including the IP header. If it is unknown, 1500 is tried. */
  routeMtuBytes?(link: number, address: string): number | null;
  /** Called with each received message. The message is valid only during the call. */
  deliver(message: ByteSpan, hostId: number): void;
  /** Called when a host becomes reachable or unreachable. */
  reachable(hostId: number, reachable: boolean): void;
  /** Called when a host that we hear on a link does not hear us there, and when it hears us again. */
  oneWay(hostId: number, link: number, isOneWay: boolean): void;
  /** Receives log lines. Those about the state of a link have libknet's format. */
  log(level: LogLevel, text: string): void;
}
