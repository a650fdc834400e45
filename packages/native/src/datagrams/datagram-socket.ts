/**
 * A batch of `count` packets in one buffer. Packet `i` has `lengths[i]` bytes, and begins at `offsets[i]` in `bytes`.
 */
export interface PacketSlices {
  readonly bytes: Uint8Array;
  readonly offsets: ArrayLike<number>;
  readonly lengths: ArrayLike<number>;
  readonly count: number;
  /** Whether several packets may be passed to the kernel as one buffer (UDP segmentation offload). Defaults to true. */
  readonly maySegment?: boolean;
}

/**
 * Called for each received datagram. The buffer is reused, so the bytes are valid only during the call. `from` is the
 * sender's numeric address, without an IPv6 zone.
 */
export type DatagramReceiver = (bytes: Uint8Array, offset: number, length: number, from: string) => void;

/** The address of a socket and its callbacks. */
export interface DatagramSocketOptions {
  /** The numeric address to bind. An IPv6 address includes a zone if its scope needs one. */
  readonly address: string;
  readonly port: number;
  /** The size in bytes to request from the kernel for the socket's send buffer, and also for its receive buffer. */
  readonly bufferBytes: number;
  /** The IPv4 type of service or IPv6 traffic class of outgoing datagrams, from 0 to 255. Defaults to 0. */
  readonly trafficClass?: number;
  /**
   * If true, a datagram that is too long for its network path is dropped instead of fragmented (IP_PMTUDISC_PROBE).
   * Defaults to false.
   */
  readonly dontFragment?: boolean;
  readonly received: DatagramReceiver;
  /** Called when a datagram that was sent to `address` and `port` has been answered with ICMP "port unreachable". */
  readonly portUnreachable?: (address: string, port: number) => void;
  /**
   * Called for an asynchronous socket error, or if the system refuses to raise the socket's priority. The socket keeps
   * working.
   */
  readonly failed: (reason: string) => void;
  /** Called when the kernel refuses UDP segmentation. From then on, each datagram is sent separately. */
  readonly segmentationFailed: (reason: string) => void;
}

/** A UDP socket that sends and receives many datagrams in one system call, with SO_PRIORITY 6. */
export interface DatagramSocket {
  /** True while outgoing datagrams are queued in this process because the kernel has no room for them. */
  readonly congested: boolean;
  /**
   * Replaces the list of destinations for `multicast` and `send`.
   * @param addresses numeric addresses. An IPv6 address includes a zone if its scope needs one.
   * @param ports one port for all destinations, or a list with the port of each destination
   */
  setDestinations(addresses: readonly string[], ports: number | readonly number[]): void;
  /**
   * Sends all packets to all destinations, or to the `count` destinations that start at index `first`. Each destination
   * is sent all packets before the next destination is sent any. Packets that the kernel refuses are lost.
   * @param refused called for packets that the kernel refuses immediately, with the destination's index, the number of
   *   refused packets, and the errno
   */
  multicast(
    packets: PacketSlices,
    first?: number,
    count?: number,
    refused?: (destination: number, packets: number, errno: number) => void,
  ): void;
  /**
   * Sends one packet to the destination with this index in `setDestinations`. Returns the system's error if the kernel
   * refuses the packet immediately. Returns null if the packet was sent, or was queued to be sent later.
   */
  send(destination: number, packet: Uint8Array): Error | null;
  /**
   * Returns the MTU of the route to a numeric address, in bytes and including the IP header, or null if there is no
   * route. The result reflects policy routing rules, and the path MTU that routers have reported.
   */
  routeMtuBytes(address: string): number | null;
  /** Closes the socket and frees its port immediately. No callback is called afterwards. */
  close(): void;
}
