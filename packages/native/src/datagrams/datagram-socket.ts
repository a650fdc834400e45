/** Packets that share one buffer. */
export interface PacketSlices {
  readonly bytes: Uint8Array;
  readonly offsets: ArrayLike<number>;
  readonly lengths: ArrayLike<number>;
  readonly count: number;
  /** Whether several of the packets may be passed to the kernel as one (UDP segmentation offload). Default true. */
  readonly maySegment?: boolean;
}

/**
 * Receives a datagram. The buffer is reused, so the bytes are valid only during the call. `from` is the sender's
 * numeric address without a zone.
 */
export type DatagramReceiver = (bytes: Uint8Array, offset: number, length: number, from: string) => void;

/** The address of a socket and its callbacks. */
export interface DatagramSocketOptions {
  /** The numeric address to bind. An IPv6 address includes a zone if its scope needs one. */
  readonly address: string;
  readonly port: number;
  /** The buffer size requested from the kernel for each direction. */
  readonly bufferBytes: number;
  /** IPv4's type of service, or IPv6's traffic class: 0 to 255. Default 0. */
  readonly trafficClass?: number;
  /** Drops a datagram that is too long for its path, instead of fragmenting it (IP_PMTUDISC_PROBE). Default false. */
  readonly dontFragment?: boolean;
  readonly received: DatagramReceiver;
  /** Called when the host at this numeric address has answered a datagram to this port with ICMP "port unreachable". */
  readonly portUnreachable?: (address: string, port: number) => void;
  /** Called for an asynchronous socket error, or if the priority is refused. The socket keeps working. */
  readonly failed: (reason: string) => void;
  /** Called when the kernel refuses UDP segmentation. From then on, each datagram is sent separately. */
  readonly segmentationFailed: (reason: string) => void;
}

/** A UDP socket that sends and receives many datagrams in one system call, with SO_PRIORITY 6. */
export interface DatagramSocket {
  /** Whether datagrams are queued because the kernel has no room for them. */
  readonly congested: boolean;
  /** Replaces the destinations of `multicast`; numeric addresses as in the options, with one port for all or one each. */
  setDestinations(addresses: readonly string[], ports: number | readonly number[]): void;
  /**
   * Sends all packets to all destinations, or to `count` of them starting at `first`. One destination gets all its
   * packets before the next gets any. Packets that the kernel refuses are lost.
   * @param refused called for those that it refuses at once, with the index of their destination, their number and the errno
   */
  multicast(
    packets: PacketSlices,
    first?: number,
    count?: number,
    refused?: (destination: number, packets: number, errno: number) => void,
  ): void;
  /** Sends one packet to the destination with this index. Returns the system's error, or null. */
  send(destination: number, packet: Uint8Array): Error | null;
  /**
   * The MTU of the route that datagrams to a numeric address take, including the IP header, or null if there is no
   * route. It follows policy rules, and what routers have reported.
   */
  routeMtuBytes(address: string): number | null;
  /** Frees the port at once; nothing is received or reported any more. */
  close(): void;
}
