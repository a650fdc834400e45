import type { DatagramSocket, DatagramSocketOptions, PacketSlices } from "./datagram-socket.ts";
import { ErrorQueue } from "./error-queue.ts";
import { type AddressOf, fixedMemory, MessageHeaders, Vectors } from "./message-headers.ts";
import { SegmentedRuns } from "./segmented-runs.ts";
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

type Refused = Parameters<DatagramSocket["multicast"]>[3];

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
  readonly #runs: SegmentedRuns;
  readonly #incoming = new MessageHeaders(RECEIVED_MAX);
  readonly #senders = new DataView(fixedMemory(RECEIVED_MAX * ADDRESS_BYTES));
  readonly #controls = new DataView(fixedMemory(RECEIVED_MAX * RUN_CONTROL_BYTES));
  readonly #controlsAddress: number;
  readonly #slots = new Uint8Array(fixedMemory(RECEIVED_MAX * SLOT_BYTES));
  /** Kept in a field because the kernel reads this memory during calls. */
  readonly #slotVectors = new Vectors(RECEIVED_MAX);
  #destinations = new DataView(fixedMemory(0));
  #destinationsAddress = 0;
  #destinationBytes = 0;
  #destinationCount = 0;
  #outgoing = new MessageHeaders(0);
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
    this.#runs = new SegmentedRuns(calls.addressOf);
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
    try {
      this.#watch = calls.watch(this.#descriptor, (hasError) => this.#ready(hasError));
    } catch (error) {
      calls.close(this.#descriptor);
      throw error;
    }
  }

  /** Some sandboxes lack these options. The socket works without them. */
  #prioritize(): void {
    const { address, port, trafficClass = 0, failed } = this.#options;
    try {
      this.#calls.prioritize(this.#descriptor, { address, port, trafficClass });
    } catch (error) {
      failed(`Cannot raise the socket's priority: ${(error as Error).message}`);
    }
  }

  get congested(): boolean {
    return this.#waiting.length > 0;
  }

  setDestinations(addresses: readonly string[], ports: number | readonly number[]): void {
    const destinations = new DataView(fixedMemory(addresses.length * ADDRESS_BYTES));
    addresses.forEach((address, i) => {
      const view = new DataView(destinations.buffer, i * ADDRESS_BYTES, ADDRESS_BYTES);
      const port = typeof ports === "number" ? ports : ports[i]!;
      this.#destinationBytes = writeAddress(view, address, port, this.#calls);
    });
    this.#destinations = destinations;
    this.#destinationsAddress = Number(this.#calls.addressOf(destinations));
    this.#destinationCount = addresses.length;
    this.#segmentation = true;
  }

  multicast(
    packets: PacketSlices,
    first = 0,
    count = this.#destinationCount - first,
    refused?: Refused,
  ): void {
    if (!this.#closed) this.#sendFrom(packets, first, first + count, 0, refused);
  }

  /** Sends each run to the destinations from `first` to before `end`, except for the first `skipped` messages. */
  #sendFrom(packets: PacketSlices, first: number, end: number, skipped: number, refused?: Refused): void {
    const runs = this.#runs;
    runs.divide(packets, this.#segmentation && packets.maySegment !== false);
    const total = this.#fillHeaders(first, end);
    for (let next = skipped; next < total;) {
      const sent = this.congested ? -EAGAIN : this.#send(next, total);
      if (sent > 0) {
        next += sent;
        continue;
      }
      const destination = first + Math.floor(next / runs.count);
      const run = next % runs.count;
      const packet = runs.firstPacket(run);
      if (sent === -EAGAIN) {
        this.#postpone(packets, destination, end, packet);
        return;
      }
      if (
        runs.packetCount(run) > 1 &&
        SEGMENTATION_ERRORS.has(-sent) &&
        this.#acceptsSinglePacket(packets, packet, destination)
      ) {
        this.#segmentation = false;
        this.#options.segmentationFailed(this.#calls.systemError("sendmmsg", -sent).message);
        this.#sendFrom(packets, destination, end, packet + 1, refused);
        return;
      }
      refused?.(destination, runs.packetCount(run), -sent);
      next++;
    }
  }

  /** Makes one message for each destination and run, in this order, and returns their number. */
  #fillHeaders(first: number, end: number): number {
    const runs = this.#runs;
    const total = (end - first) * runs.count;
    if (total > this.#outgoing.count) this.#outgoing = new MessageHeaders(total);
    for (let destination = first, index = 0; destination < end; destination++) {
      const name = this.#destinationsAddress + destination * ADDRESS_BYTES;
      for (let run = 0; run < runs.count; run++, index++) {
        this.#outgoing.setName(index, name, this.#destinationBytes);
        runs.address(run, this.#outgoing, index);
      }
    }
    return total;
  }

  /** Sends the messages from `next` on. Returns how many succeeded, or the negated errno of the first. */
  #send(next: number, total: number): number {
    const headers = next === 0 ? this.#outgoing.memory : this.#outgoing.from(next);
    return sendMessages(this.#calls, this.#descriptor, headers, total - next);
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

  /** Queues the packets for the destinations from `first` to before `end`. The first has got `skipped` of them. */
  #postpone(
    { bytes, offsets, lengths, count }: PacketSlices,
    first: number,
    end: number,
    skipped: number,
  ): void {
    const copies = Array.from({ length: count }, (_, i) =>
      bytes.slice(offsets[i], offsets[i]! + lengths[i]!),
    );
    for (let destination = first; destination < end; destination++)
      for (let i = destination === first ? skipped : 0; i < count; i++)
        this.#waiting.add(copies[i]!, this.#destination(destination), this.#destinationBytes);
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

/** @throws the system's error, with the message, `address` and `port` of the errors of Node's own sockets */
function opened(
  calls: DatagramCalls,
  { address, port, bufferBytes, dontFragment = false }: DatagramSocketOptions,
): number {
  const own = new DataView(fixedMemory(ADDRESS_BYTES));
  const ownBytes = writeAddress(own, address, port, calls);
  try {
    return calls.open(new Uint8Array(own.buffer), ownBytes, bufferBytes, dontFragment);
  } catch (error) {
    const { syscall, code } = error as NodeJS.ErrnoException;
    throw Object.assign(error as Error, { message: `${syscall} ${code} ${address}:${port}`, address, port });
  }
}
