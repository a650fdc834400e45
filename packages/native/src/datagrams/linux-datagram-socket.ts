import type { DatagramSocket, DatagramSocketOptions, PacketSlices } from "./datagram-socket.ts";
import { ErrorQueue } from "./error-queue.ts";
import { type AddressOf, fixedMemory, MessageHeaders, Vectors } from "./message-headers.ts";
import { SegmentedRun } from "./segmented-run.ts";
import { ADDRESS_BYTES, type AddressCalls, AddressTexts, writeAddress } from "./socket-addresses.ts";
import type { PriorityCalls } from "./socket-priority.ts";
import { type Errno, sendMessages, WaitingDatagrams } from "./waiting-datagrams.ts";

const MSG_DONTWAIT = 0x40;
const ANY_PORT = 0;
const EINTR = 4;
const EAGAIN = 11;
/** EIO, EINVAL, EMSGSIZE and EOPNOTSUPP: the errors for a run that the kernel cannot segment on this interface. */
const SEGMENTATION_ERRORS: ReadonlySet<number> = new Set([5, 22, 90, 95]);

/** The maximum number of datagrams or runs per call. With UDP_GRO, a run that was sent as one arrives as one. */
const RECEIVED_MAX = 32;
/** `struct cmsghdr` and the length of a run's datagrams, with padding. */
const RUN_CONTROL_BYTES = 24;
const SEGMENT_BYTES_AT = 16;
/** Room for the longest datagram. A power of two would make all slots compete for the same cache lines. */
const SLOT_BYTES = 65_536 + 17 * 64;

/** The C library functions that the socket needs, and their helpers. */
export interface DatagramCalls extends AddressCalls, Pick<PriorityCalls, "prioritize"> {
  addressOf: AddressOf;
  /** @returns the descriptor of a bound socket that does not block; throws the system's error */
  open(address: Uint8Array, addressBytes: number, bufferBytes: number, dontFragment: boolean): number;
  /** The MTU of the route between two `struct sockaddr`, or null if there is none. */
  routeMtuBytes(from: Uint8Array, to: Uint8Array): number | null;
  close(descriptor: number): void;
  sendMessages(descriptor: number, headers: ArrayBuffer | Uint8Array, count: number, flags: number): number;
  receiveMessages(descriptor: number, headers: ArrayBuffer, count: number, flags: number): number;
  /** Returns the errno of the last call. */
  errno(): number;
  systemError(call: string, errno: Errno): Error;
  /** Calls back when the socket can be read, has an error, or can be written if that is asked for. */
  watch(
    descriptor: number,
    ready: (hasError: boolean) => void,
  ): { writable(wanted: boolean): void; close(): void };
}

/** A UDP socket that uses `sendmmsg` and `recvmmsg`. The kernel segments runs of packets (UDP_SEGMENT). */
export class LinuxDatagramSocket implements DatagramSocket {
  readonly #calls: DatagramCalls;
  readonly #options: DatagramSocketOptions;
  readonly #descriptor: number;
  readonly #watch: ReturnType<DatagramCalls["watch"]>;
  readonly #texts: AddressTexts;
  readonly #waiting: WaitingDatagrams;
  readonly #errors: ErrorQueue;
  readonly #run: SegmentedRun;
  readonly #incoming = new MessageHeaders(RECEIVED_MAX);
  readonly #senders = new DataView(fixedMemory(RECEIVED_MAX * ADDRESS_BYTES));
  readonly #controls = new DataView(fixedMemory(RECEIVED_MAX * RUN_CONTROL_BYTES));
  readonly #controlsAddress: number;
  readonly #slots = new Uint8Array(fixedMemory(RECEIVED_MAX * SLOT_BYTES));
  /** Kept in a field because the kernel reads this memory during calls. */
  readonly #slotVectors = new Vectors(RECEIVED_MAX);
  #destinations = new DataView(fixedMemory(0));
  #destinationBytes = 0;
  #outgoing = new MessageHeaders(0);
  /** The index after the last destination of the current call. */
  #end = 0;
  #segmentation = true;
  #closed = false;

  constructor(calls: DatagramCalls, options: DatagramSocketOptions) {
    this.#calls = calls;
    this.#options = options;
    this.#texts = new AddressTexts(calls);
    this.#descriptor = opened(calls, options);
    this.#prioritize();
    this.#waiting = new WaitingDatagrams(calls, this.#descriptor);
    this.#errors = new ErrorQueue(calls, this.#descriptor, this.#texts);
    this.#run = new SegmentedRun(calls.addressOf);
    const [senders, slots, vectors] = [
      this.#senders,
      this.#slots,
      new Uint8Array(this.#slotVectors.memory),
    ].map((memory) => Number(calls.addressOf(memory))) as [number, number, number];
    this.#controlsAddress = Number(calls.addressOf(this.#controls));
    for (let i = 0; i < RECEIVED_MAX; i++) {
      this.#expectRun(i);
      this.#slotVectors.set(i, slots + i * SLOT_BYTES, SLOT_BYTES);
      this.#incoming.setName(i, senders + i * ADDRESS_BYTES, ADDRESS_BYTES);
      this.#incoming.setVectors(i, vectors + i * 16, 1);
    }
    this.#watch = calls.watch(this.#descriptor, (hasError) => this.#ready(hasError));
  }

  /** Some sandboxes lack these options. The socket works without them. */
  #prioritize(): void {
    const { address, port, trafficClass = 0, failed } = this.#options;
    try {
      this.#calls.prioritize(this.#descriptor, { address, port, trafficClass });
    } catch (error) {
      failed(`Could not set traffic priority: ${(error as Error).message}`);
    }
  }

  get congested(): boolean {
    return this.#waiting.length > 0;
  }

  setDestinations(addresses: readonly string[], ports: number | readonly number[]): void {
    const destinations = new DataView(fixedMemory(addresses.length * ADDRESS_BYTES));
    const outgoing = new MessageHeaders(addresses.length);
    const base = Number(this.#calls.addressOf(destinations));
    addresses.forEach((address, i) => {
      const at = i * ADDRESS_BYTES;
      const view = new DataView(destinations.buffer, at, ADDRESS_BYTES);
      const port = typeof ports === "number" ? ports : ports[i]!;
      this.#destinationBytes = writeAddress(view, address, port, this.#calls);
      outgoing.setName(i, base + at, this.#destinationBytes);
    });
    this.#destinations = destinations;
    this.#outgoing = outgoing;
    this.#run.reset();
    this.#segmentation = true;
  }

  multicast(packets: PacketSlices, first = 0, count = this.#outgoing.count - first): void {
    this.#end = first + count;
    if (this.#closed || count === 0) return;
    for (let packet = 0; packet < packets.count; ) {
      const taken = this.#run.take(packets, packet, this.#segmentation);
      this.#sendRun(packets, packet, taken, first);
      packet += taken;
    }
  }

  /** Sends the current run to the destinations of this call, starting at index `from`. */
  #sendRun(packets: PacketSlices, first: number, count: number, from: number): void {
    let next = from;
    this.#run.address(this.#outgoing);
    while (next < this.#end) {
      const sent = this.congested ? -EAGAIN : this.#send(next);
      if (sent > 0) next += sent;
      else if (sent === -EAGAIN) {
        this.#postpone(packets, first, count, next);
        return;
      } else if (
        count > 1 &&
        SEGMENTATION_ERRORS.has(-sent) &&
        this.#acceptsSinglePacket(packets, first, next)
      ) {
        this.#segmentation = false;
        this.#options.segmentationFailed(this.#calls.systemError("sendmmsg", -sent).message);
        this.#sendUnsegmented(packets, first, count, next);
        return;
      } else next++;
    }
  }

  /** Sends to the destinations starting at `next`. Returns how many succeeded, or the negated errno of the first. */
  #send(next: number): number {
    const headers = next === 0 ? this.#outgoing.memory : this.#outgoing.from(next);
    return sendMessages(this.#calls, this.#descriptor, headers, this.#end - next);
  }

  /** Whether a single packet can be sent where a run failed. If so, segmentation is the problem. */
  #acceptsSinglePacket(
    { bytes, offsets, lengths }: PacketSlices,
    index: number,
    destination: number,
  ): boolean {
    const packet = bytes.slice(offsets[index], offsets[index]! + lengths[index]!);
    return this.#waiting.sendNow(packet, this.#destination(destination), this.#destinationBytes) === 0;
  }

  /** Sends each packet separately. One destination gets the first packet twice; the ring ignores duplicates. */
  #sendUnsegmented(packets: PacketSlices, first: number, count: number, from: number): void {
    for (let i = first; i < first + count; i++) {
      this.#run.take(packets, i, false);
      this.#sendRun(packets, i, 1, from);
    }
  }

  #postpone(packets: PacketSlices, first: number, count: number, from: number): void {
    for (let i = first; i < first + count; i++) {
      const at = packets.offsets[i]!;
      const packet = packets.bytes.slice(at, at + packets.lengths[i]!);
      for (let next = from; next < this.#end; next++)
        this.#waiting.add(packet, this.#destination(next), this.#destinationBytes);
    }
    this.#watch.writable(true);
  }

  #destination(index: number): Uint8Array {
    return new Uint8Array(this.#destinations.buffer, index * ADDRESS_BYTES, ADDRESS_BYTES);
  }

  send(destination: number, packet: Uint8Array): Error | null {
    if (this.#closed) return null;
    if (!this.congested) {
      const errno = this.#waiting.sendNow(packet, this.#destination(destination), this.#destinationBytes);
      if (errno === 0) return null;
      if (errno !== EAGAIN) return this.#calls.systemError("sendmmsg", errno);
    }
    this.#waiting.add(packet.slice(), this.#destination(destination), this.#destinationBytes);
    this.#watch.writable(true);
    return null;
  }

  routeMtuBytes(address: string): number | null {
    const name = (text: string, port: number): Uint8Array => {
      const view = new DataView(fixedMemory(ADDRESS_BYTES));
      return new Uint8Array(view.buffer, 0, writeAddress(view, text, port, this.#calls));
    };
    return this.#calls.routeMtuBytes(
      name(this.#options.address, ANY_PORT),
      name(address, this.#options.port),
    );
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#waiting.clear();
    this.#watch.close();
    this.#calls.close(this.#descriptor);
  }

  #ready(hasError: boolean): void {
    if (hasError) this.#readErrors();
    if (this.#closed) return;
    if (this.congested) {
      this.#waiting.flush();
      if (!this.congested) this.#watch.writable(false);
    }
    const { memory } = this.#incoming;
    const count = this.#calls.receiveMessages(this.#descriptor, memory, RECEIVED_MAX, MSG_DONTWAIT);
    if (count < 0) this.#reportError(this.#calls.errno());
    for (let i = 0; i < count; i++) this.#take(i);
  }

  /** Delivers a datagram, or each datagram of a run. In a run, all but the last have the same length. */
  #take(index: number): void {
    const from = this.#texts.text(this.#senders, index * ADDRESS_BYTES);
    const start = index * SLOT_BYTES;
    const end = start + this.#incoming.messageBytes(index);
    const isRun = this.#incoming.controlBytes(index) > 0;
    const datagramBytes = isRun
      ? this.#controls.getInt32(index * RUN_CONTROL_BYTES + SEGMENT_BYTES_AT, true)
      : end - start;
    this.#expectRun(index);
    let at = start;
    do {
      if (this.#closed) return;
      this.#options.received(this.#slots, at, Math.min(datagramBytes, end - at), from);
      at += datagramBytes;
    } while (at < end);
  }

  /** Resets the length of the control buffer, which every `recvmmsg` overwrites. */
  #expectRun(index: number): void {
    this.#incoming.setControl(index, this.#controlsAddress + index * RUN_CONTROL_BYTES, RUN_CONTROL_BYTES);
  }

  #reportError(errno: Errno): void {
    // An ICMP error that has just arrived also fails the read.
    if (errno !== EAGAIN && errno !== EINTR && this.#readErrors() === 0)
      this.#options.failed(this.#calls.systemError("recvmmsg", errno).message);
  }

  #readErrors(): number {
    const refused = new Map<string, readonly [string, number]>();
    const count = this.#errors.read((address, port) => refused.set(`${address} ${port}`, [address, port]));
    for (const [address, port] of refused.values())
      if (!this.#closed) this.#options.portUnreachable?.(address, port);
    return count;
  }
}

/** @throws the system's error, with `address` and `port` set as in the errors of Node's own sockets */
function opened(
  calls: DatagramCalls,
  { address, port, bufferBytes, dontFragment = false }: DatagramSocketOptions,
): number {
  const own = new DataView(fixedMemory(ADDRESS_BYTES));
  const ownBytes = writeAddress(own, address, port, calls);
  try {
    return calls.open(new Uint8Array(own.buffer), ownBytes, bufferBytes, dontFragment);
  } catch (error) {
    throw Object.assign(error as Error, { address, port });
  }
}
