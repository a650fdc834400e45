import type { SendRefused } from "../knet-environment.ts";

/**
 * A batch of datagrams in one buffer. Datagram `i` occupies `lengths[i]` bytes of `bytes`, starting at `offsets[i]`.
 */
export interface DatagramBatch {
  readonly bytes: Uint8Array;
  readonly offsets: ArrayLike<number>;
  readonly lengths: ArrayLike<number>;
  readonly count: number;
  /**
   * Whether several of the datagrams may be passed to the kernel as a single buffer (UDP segmentation offload).
   * Defaults to true.
   */
  readonly maySegment?: boolean;
}

/** A numeric IP address without a zone, and a UDP port. */
export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

/**
 * Called with each received datagram and the numeric IP address of its sender. The bytes are valid only during the
 * call.
 */
export type DatagramReceiver = (bytes: Uint8Array, offset: number, length: number, from: string) => void;

/**
 * Called when the host at the IP address `address` reports, with ICMP "port unreachable", that no socket is listening
 * on `port`.
 */
export type PortUnreachable = (address: string, port: number) => void;

/** Receives the result of a send: the system's error, or null. */
export type SendOutcome = (error: NodeJS.ErrnoException | null) => void;

/** The local end of a `PeerSocket`. */
export interface PeerSocketOptions extends Endpoint {
  /** The size to request for each of the kernel's buffers. */
  readonly bufferBytes: number;
  /** IPv4's type of service, or IPv6's traffic class. Node's own sockets can set neither that nor a priority. */
  readonly trafficClass: number;
  /** Whether datagrams must leave from `port`. Otherwise they may leave from any port. */
  readonly fixedSourcePort: boolean;
  /** Whether to drop a datagram that is too long for its path, instead of fragmenting it. Node's own sockets cannot. */
  readonly dontFragment: boolean;
  readonly received: DatagramReceiver;
  readonly portUnreachable: PortUnreachable;
  readonly log: (level: "error" | "info", text: string) => void;
}

/**
 * A UDP port that exchanges datagrams with numbered peers: a link of knet, or Totem's transport udpu. The datagrams to
 * one peer leave in the order of the calls. Those to an unknown peer are dropped.
 */
export interface PeerSocket {
  /** Whether datagrams are queued because the kernel has no room for them. */
  readonly congested: boolean;
  /**
   * Replaces the peers.
   * @throws the system's first error if the sockets to some peers cannot be opened; the others are still opened
   */
  setPeers(peers: ReadonlyMap<number, Endpoint>): Promise<void>;
  /**
   * Sends all datagrams to the first of these peers, then all to the next, as libknet does. They may be the fragments
   * of one message: if they were interleaved, a short queue on a shared path would leave every peer without the last.
   * @param peerIds should remain the same array until its content changes, and must not be modified
   * @param refused needs `fixedSourcePort`, because a connected socket also fails for the ICMP errors of its peer
   * @returns whether the buffer is still in use after the call
   */
  multicast(peerIds: readonly number[], datagrams: DatagramBatch, refused?: SendRefused): boolean;
  /**
   * Sends one datagram, which must not be modified afterwards. If the peer's host refuses it, `portUnreachable` is
   * called. To that end it may leave from another port, even with `fixedSourcePort`.
   */
  send(peerId: number, datagram: Uint8Array, outcome?: SendOutcome): void;
  /** The current MTU of the route to a numeric address, including the IP header; null if it is unknown. */
  routeMtuBytes(address: string): number | null;
  close(): Promise<void>;
}
