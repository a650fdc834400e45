import type { ByteChannel, ByteSink } from "../protocol/byte-channel.ts";
import { CsError } from "../protocol/cs-error.ts";
import { csErrorOfErrno, describeErrno } from "../protocol/errno.ts";
import {
  ADMISSION_BYTES,
  CHALLENGE_BYTES,
  encodeFrame,
  FrameType,
  frameTypeName,
  ProtocolError,
} from "../protocol/frame.ts";
import { FrameReader } from "../protocol/frame-reader.ts";
import {
  ANSWER_HEAD_BYTES,
  answerLength,
  decodeAnswer,
  encodeConnectionRequest,
  FEATURE_PROVE_IDENTITY,
  LIBQB_REPLY_BYTES,
  NO_FEATURES,
  type RingBufferPaths,
  SHARED_MEMORY_CONNECTION_TYPE,
  type StreamAnswer,
} from "../protocol/handshake.ts";
import type { IdentityProof } from "../protocol/identity-proof.ts";

/** A connection that the server has accepted, before its first message. */
export interface HandshakeResult {
  readonly maxMessageBytes: number;
  /** Holds any bytes that arrived after the handshake. */
  readonly reader: FrameReader;
  /** The ring buffers that carry all further messages. Present only when the server is a C daemon. */
  readonly ringBuffers?: RingBufferPaths;
}

export interface ClientHandshakeOptions {
  /** The name of the operation in error messages, such as `"connect to cpg"`. */
  readonly operation: string;
  /** Longest message this client wants to exchange, in bytes. */
  readonly maxMessageBytes: number;
  /** Proves this client's identity; null if it cannot be proved. */
  readonly proof: IdentityProof | null;
  /** Called once; a client that is refused gets a `CsError`. */
  readonly done: (outcome: HandshakeResult | Error) => void;
}

/**
 * What the handshake is waiting for: the server's `answer` to the connection request, the server's `challenge`, or its
 * `admission` after the proof of identity. In the state `over`, the outcome has been reported.
 */
type State = { readonly name: "answer" | "over" } | Identifying;

interface Identifying {
  readonly name: "challenge" | "admission";
  /** The outcome if the server admits the client. */
  readonly result: HandshakeResult;
}

/** The client's part of the handshake (spec ipc 10.5): connection request, answer, and proof of identity when asked. */
export class ClientHandshake implements ByteSink {
  readonly #channel: ByteChannel;
  readonly #options: ClientHandshakeOptions;
  readonly #answer = new Uint8Array(LIBQB_REPLY_BYTES);
  /** How much of the answer has arrived. */
  #receivedBytes = 0;
  #state: State = { name: "answer" };

  constructor(channel: ByteChannel, options: ClientHandshakeOptions) {
    this.#channel = channel;
    this.#options = options;
  }

  /** Sends the connection request. */
  start(): void {
    const features = this.#options.proof === null ? NO_FEATURES : FEATURE_PROVE_IDENTITY;
    this.#channel.write(encodeConnectionRequest(this.#options.maxMessageBytes, features));
  }

  received(bytes: Uint8Array): void {
    const state = this.#state;
    try {
      if (state.name === "answer") this.#receiveAnswer(bytes);
      else if (state.name === "challenge" || state.name === "admission") {
        state.result.reader.push(bytes);
        this.#receiveFrame(state);
      }
    } catch (error) {
      this.#fail(new CsError("CS_ERR_LIBRARY", this.#options.operation, { cause: error }));
    }
  }

  written(): void {}

  ended(error: Error | null): void {
    const cause = error ?? new Error("the server closed the connection during the handshake");
    this.#fail(new CsError("CS_ERR_LIBRARY", this.#options.operation, { cause }));
  }

  gone(): void {}

  #receiveAnswer(bytes: Uint8Array): void {
    const afterHead = this.#fillAnswer(bytes, ANSWER_HEAD_BYTES);
    if (this.#receivedBytes < ANSWER_HEAD_BYTES) return;
    const length = answerLength(this.#answer);
    if (length === null)
      throw new ProtocolError("invalid handshake response: the server is not a Corosync daemon");
    const rest = this.#fillAnswer(afterHead, length);
    if (this.#receivedBytes < length) return;
    const answer = decodeAnswer(this.#answer.subarray(0, length));
    if (answer.error < 0) this.#refused(answer.error);
    else if (answer.kind === "stream") this.#accepted(answer, rest);
    else if (answer.connectionType === SHARED_MEMORY_CONNECTION_TYPE) {
      const { maxMessageBytes, paths } = answer;
      this.#end({ maxMessageBytes, reader: new FrameReader(maxMessageBytes), ringBuffers: paths });
    } else {
      const cause = new Error("the daemon uses qb_ipc_type: socket, which is not supported; set it to shm");
      this.#fail(new CsError("CS_ERR_NOT_SUPPORTED", this.#options.operation, { cause }));
    }
  }

  /** Appends to the answer until it has `wantedBytes`. Returns the bytes that were not needed. */
  #fillAnswer(bytes: Uint8Array, wantedBytes: number): Uint8Array {
    const missingBytes = Math.max(0, wantedBytes - this.#receivedBytes);
    const taken = bytes.subarray(0, missingBytes);
    this.#answer.set(taken, this.#receivedBytes);
    this.#receivedBytes += taken.length;
    return bytes.subarray(taken.length);
  }

  #accepted({ maxMessageBytes, features }: StreamAnswer, rest: Uint8Array): void {
    const result = { maxMessageBytes, reader: new FrameReader(maxMessageBytes) };
    result.reader.push(rest);
    const needsProof = (features & FEATURE_PROVE_IDENTITY) !== 0;
    if (!needsProof) {
      this.#end(result);
      return;
    }
    const state: Identifying = { name: "challenge", result };
    this.#state = state;
    this.#receiveFrame(state);
  }

  #receiveFrame({ name: awaited, result }: Identifying): void {
    const { reader } = result;
    if (!reader.peek()) return;
    const { type, body } = reader;
    if (awaited === "challenge" && type === FrameType.identityChallenge && body.length === CHALLENGE_BYTES) {
      const challenge = body.copy();
      reader.advance();
      this.#state = { name: "admission", result };
      this.#prove(challenge);
    } else if (awaited === "admission" && type === FrameType.admission && body.length === ADMISSION_BYTES) {
      const error = body.i32(0);
      reader.advance();
      if (error < 0) this.#refused(error);
      else this.#end(result);
    } else
      throw new ProtocolError(
        `unexpected ${frameTypeName(type)} frame of ${body.length} bytes in the handshake`,
      );
  }

  #prove(challenge: Uint8Array): void {
    const proof = this.#options.proof;
    if (proof === null)
      throw new ProtocolError("the server requires a proof of identity, which this client cannot give");
    // The frame is sent even if the proof could not be created. The server then treats this client as unidentified.
    void proof.create(challenge).then(() => {
      if (this.#state.name !== "over")
        this.#channel.write(encodeFrame(FrameType.identityProof, new Uint8Array(0)));
    });
  }

  #refused(error: number): void {
    const cause = new Error(`the server refused the connection: ${describeErrno(error)}`);
    this.#fail(new CsError(csErrorOfErrno(-error), this.#options.operation, { cause }));
  }

  #fail(error: Error): void {
    if (this.#state.name === "over") return;
    this.#channel.destroy();
    this.#end(error);
  }

  #end(outcome: HandshakeResult | Error): void {
    const { name } = this.#state;
    if (name === "over") return;
    this.#state = { name: "over" };
    if (name === "admission") void this.#options.proof?.remove();
    this.#options.done(outcome);
  }
}
