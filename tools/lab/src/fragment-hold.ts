import { protocol } from "@corosync/cpg/internal";
import { type ClientConnection, connectStream, serviceAddress } from "@corosync/ipc";

const { PARTIAL_TYPE, REQUEST_ID, partialMcastRequest } = protocol;
/** The offset of the error code in a response (spec services-cpg-sam 1.3). */
const ERROR_AT = 16;

/**
 * A long message is sent in fragments, each a request to the daemon. All requests pass here, so that a test can
 * let something happen between the first fragment and the second. c/fragment-hold.h does the same to libcpg.
 */
export class FragmentHold {
  #print: (line: string) => void;
  #holding = false;
  #goOn: () => void = () => undefined;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  /** Holds back the second fragment of the next long message. */
  hold(): void {
    this.#holding = true;
  }

  goOn(): void {
    this.#goOn();
  }

  /** Connects to the daemon of this host. */
  async open(service: string, signal: AbortSignal | undefined): Promise<ClientConnection> {
    const address = serviceAddress(service);
    const options = { address, operation: `connect to ${service}`, ...(signal !== undefined && { signal }) };
    const connection = await connectStream(options);
    const request = connection.request.bind(connection);
    connection.request = (bytes) =>
      this.#holding && isLaterFragment(bytes) ? this.#held(() => request(bytes)) : request(bytes);
    return connection;
  }

  async #held(request: () => Promise<Uint8Array>): Promise<Uint8Array> {
    this.#holding = false;
    this.#print("held");
    await new Promise<void>((resolve) => {
      this.#goOn = resolve;
    });
    const answer = await request();
    this.#print(`answered ${word(answer, ERROR_AT)}`);
    return answer;
  }
}

function word(bytes: Uint8Array, at: number): number {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength).getInt32(at, true);
}

function isLaterFragment(request: Uint8Array): boolean {
  if (word(request, 0) !== REQUEST_ID.partialMcast) return false;
  return partialMcastRequest.decode(request).type !== PARTIAL_TYPE.first;
}
