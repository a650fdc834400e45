import type { DatagramCalls } from "../src/datagrams/linux-datagram-socket.ts";
import { systemError } from "../src/system-error.ts";

/** A sent datagram, with its destination in 192.0.2.x, its content and any requested segmentation. */
export interface SentDatagram {
  readonly to: number;
  readonly text: string;
  readonly segmentBytes: number;
}

/** A fake of the kernel's side of a datagram socket. It reads the memory that the headers point to. */
export class FakeKernel implements DatagramCalls {
  readonly sent: SentDatagram[] = [];
  /** Returns the errno for a datagram, or 0 to accept it. */
  judge: (datagram: SentDatagram) => number = () => 0;
  wantsWritable = false;
  closed = false;
  readonly #memory: { readonly from: bigint; readonly view: DataView }[] = [];
  #errno = 0;
  #ready: (hasError: boolean) => void = () => undefined;

  /** The socket can be written again. */
  ready(): void {
    this.#ready(false);
  }

  addressOf = (memory: ArrayBufferView): bigint => {
    const from = BigInt(this.#memory.length + 1) << 32n;
    this.#memory.push({ from, view: new DataView(memory.buffer, memory.byteOffset, memory.byteLength) });
    return from;
  };

  sendMessages(_: number, headers: ArrayBuffer | Uint8Array, count: number): number {
    const view =
      headers instanceof Uint8Array
        ? new DataView(headers.buffer, headers.byteOffset)
        : new DataView(headers);
    for (let i = 0; i < count; i++) {
      const datagram = this.#read(view, i * 64);
      const errno = this.judge(datagram);
      if (errno !== 0) {
        this.#errno = errno;
        return i === 0 ? -1 : i;
      }
      this.sent.push(datagram);
    }
    return count;
  }

  #read(view: DataView, at: number): SentDatagram {
    const [name, , vectors, vectorCount, control, controlBytes] = [0, 1, 2, 3, 4, 5].map((word) =>
      view.getBigUint64(at + word * 8, true),
    ) as [bigint, bigint, bigint, bigint, bigint, bigint];
    let text = "";
    for (let i = 0; i < Number(vectorCount); i++) {
      const vector = this.#at(vectors + BigInt(i * 16), 16);
      const length = Number(vector.getBigUint64(8, true));
      const piece = this.#at(vector.getBigUint64(0, true), length);
      text += Buffer.from(piece.buffer, piece.byteOffset, length).toString();
    }
    const segmentBytes = controlBytes === 0n ? 0 : this.#at(control, 24).getUint16(16, true);
    return { to: this.#at(name, 16).getUint8(7), text, segmentBytes };
  }

  #at(address: bigint, length: number): DataView {
    const { from, view } = this.#memory.findLast((piece) => piece.from <= address)!;
    return new DataView(view.buffer, view.byteOffset + Number(address - from), length);
  }

  open = () => 7;
  routeMtuBytes = () => null;
  prioritize = (): void => {};
  close = () => {
    this.closed = true;
  };
  receiveMessages = () => -1;
  errno = () => this.#errno;
  systemError = systemError;
  interfaceIndex = () => 0;
  format = () => "";

  parse(_: number, text: string, bytes: Uint8Array): number {
    bytes.set(text.split(".").map(Number));
    return 1;
  }

  watch(_: number, ready: (hasError: boolean) => void) {
    this.#ready = ready;
    return {
      writable: (wanted: boolean) => {
        this.wantsWritable = wanted;
      },
      close: () => undefined,
    };
  }
}
