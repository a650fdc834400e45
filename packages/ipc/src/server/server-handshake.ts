import type { ByteChannel, ByteSink, TaskScheduler } from "../protocol/byte-channel.ts";
import { ACCEPTED, type PeerCredentials } from "../protocol/connection.ts";
import { describeErrno, Errno, errnoOf } from "../protocol/errno.ts";
import { ADMISSION_BYTES, encodeFrame, FrameType, frameTypeName } from "../protocol/frame.ts";
import { FrameReader } from "../protocol/frame-reader.ts";
import {
  CONNECTION_REQUEST_BYTES,
  type ConnectionRequest,
  decodeConnectionRequest,
  encodeLibqbRefusal,
  encodeStreamAnswer,
  FEATURE_PROVE_IDENTITY,
  NO_FEATURES,
  STREAM_VERSION,
} from "../protocol/handshake.ts";
import type { IdentityCheck } from "../protocol/identity-proof.ts";
import type { LibqbAcceptor, LibqbConnection } from "../protocol/libqb-acceptor.ts";
import type { AcceptedClient } from "./accepted-connection.ts";
import type { PendingConnection } from "./connection-limit.ts";

/** The number of open files that a libqb client needs in addition to its socket: two for each ring buffer. */
const LIBQB_FILES = 6;

/** The longest frame body accepted from an unidentified peer. The proof itself has no body. */
const MAX_PROOF_BYTES = 64;

/**
 * `request`: waiting for the client's first bytes; `proof`: waiting for its proof of identity; `checking`: checking the
 * proof or creating the ring buffers; `over`: the client was admitted or refused.
 */
type State = { readonly name: "request" | "checking" | "over" } | AwaitingProof;

interface AwaitingProof {
  readonly name: "proof";
  readonly identity: IdentityCheck;
  readonly challenge: Uint8Array;
  readonly maxMessageBytes: number;
}

type StreamConnectionRequest = Extract<ConnectionRequest, { kind: "stream" }>;

/** The parts of the server that the handshake uses. */
interface Server {
  readonly loop: TaskScheduler;
  readonly limits: { readonly maxMessageBytes: number; readonly handshakeTimeoutMs: number };
  readonly identity: IdentityCheck | null;
  readonly libqb: LibqbAcceptor | null;
  logHandshakeError(text: string): void;
  authorize(credentials: PeerCredentials | null): number;
  reserveFiles(handshake: ServerHandshake, count: number, credentials: PeerCredentials): boolean;
  admit(handshake: ServerHandshake, channel: ByteChannel, client: AcceptedClient): void;
  forgetHandshake(handshake: ServerHandshake): void;
}

/**
 * The server's side of the handshake. It determines the kind of client and its user, asks the handler whether to accept
 * it, and sends the answer (spec ipc 3, 10.2, 10.5).
 */
export class ServerHandshake implements ByteSink, PendingConnection {
  readonly #server: Server;
  readonly #channel: ByteChannel;
  readonly #id: number;
  /** Null when the client has to prove its identity. */
  readonly #credentials: PeerCredentials | null;
  readonly #request = new Uint8Array(CONNECTION_REQUEST_BYTES);
  #requestLength = 0;
  #state: State = { name: "request" };
  readonly #reader = new FrameReader(MAX_PROOF_BYTES);
  readonly #cancelTimeout: () => void;

  constructor(server: Server, channel: ByteChannel, id: number, credentials: PeerCredentials | null) {
    this.#server = server;
    this.#channel = channel;
    this.#id = id;
    this.#credentials = credentials;
    this.#cancelTimeout = server.loop.setTimer(server.limits.handshakeTimeoutMs, () =>
      this.#drop("handshake timed out"),
    );
  }

  received(bytes: Uint8Array): void {
    if (this.#state.name === "request") this.#receiveConnectionRequest(bytes);
    else if (this.#state.name === "proof") this.#receiveProof(bytes, this.#state);
    else if (this.#state.name === "checking")
      this.#drop("the client sent more data before it was identified");
  }

  written(): void {}

  ended(): void {
    this.abort();
  }

  gone(): void {
    this.#state = { name: "over" };
    this.#cancelTimeout();
    this.#server.forgetHandshake(this);
  }

  get isAuthorized(): boolean {
    return this.#credentials !== null && this.#server.authorize(this.#credentials) === ACCEPTED;
  }

  evict(): void {
    this.#drop("the connection limit was reached, and this client had not finished its handshake");
  }

  /** Aborts the connection, whatever the state. */
  abort(): void {
    this.#state = { name: "over" };
    this.#channel.destroy();
  }

  #receiveConnectionRequest(bytes: Uint8Array): void {
    if (this.#requestLength + bytes.length > CONNECTION_REQUEST_BYTES) {
      this.#drop(`the connection request is longer than ${CONNECTION_REQUEST_BYTES} bytes`);
      return;
    }
    this.#request.set(bytes, this.#requestLength);
    this.#requestLength += bytes.length;
    if (this.#requestLength < CONNECTION_REQUEST_BYTES) return;
    const connectionRequest = decodeConnectionRequest(this.#request);
    if (connectionRequest.kind === "stream") this.#acceptStream(connectionRequest);
    else if (connectionRequest.kind === "libqb") this.#acceptLibqb(connectionRequest.maxMessageBytes);
    else this.#drop(`invalid connection request (id ${connectionRequest.id})`);
  }

  /** Gives a libqb client its ring buffers, or refuses it if shared memory is not available. */
  #acceptLibqb(wantedMessageBytes: number): void {
    const credentials = this.#credentials;
    const { libqb, limits } = this.#server;
    if (libqb === null || credentials === null) {
      this.#refuseLibqb("the client uses libqb, but shared memory is not available", -Errno.ENOTSUP);
      return;
    }
    const error = this.#server.authorize(credentials);
    if (error !== ACCEPTED) {
      this.#refuse(encodeLibqbRefusal(error));
      return;
    }
    const isReserved = this.#server.reserveFiles(this, LIBQB_FILES, credentials);
    if (!isReserved) {
      this.#refuseLibqb("too many open files", -Errno.EMFILE);
      return;
    }
    const maxMessageBytes = Math.min(wantedMessageBytes, limits.maxMessageBytes);
    const client = { id: this.#id, credentials, maxMessageBytes };
    this.#state = { name: "checking" };
    libqb(client, this.#channel).then(
      (connection) => this.#attachLibqb(connection, client),
      (error: unknown) =>
        this.#refuseLibqb(`cannot create the client's shared memory: ${reasonOf(error)}`, errnoOf(error)),
    );
  }

  #attachLibqb(connection: LibqbConnection, client: AcceptedClient): void {
    if (this.#state.name !== "checking") connection.close();
    else this.#admit(connection.reply, { ...client, clientLibrary: "libqb" }, connection);
  }

  #refuseLibqb(reason: string, error: number): void {
    if (this.#state.name === "over") return;
    this.#server.logHandshakeError(`client ${this.#id} refused: ${reason}: ${describeErrno(error)}`);
    this.#refuse(encodeLibqbRefusal(error));
  }

  #acceptStream(connectionRequest: StreamConnectionRequest): void {
    const maxMessageBytes = Math.min(connectionRequest.maxMessageBytes, this.#server.limits.maxMessageBytes);
    const credentials = this.#credentials;
    const identity = credentials === null ? this.#server.identity : null;
    const offersProof = (connectionRequest.features & FEATURE_PROVE_IDENTITY) !== 0;
    if (connectionRequest.version < STREAM_VERSION) this.#refuse(encodeStreamRefusal(-Errno.EINVAL));
    else if (identity !== null && offersProof) {
      const challenge = identity.challenge();
      this.#state = { name: "proof", identity, challenge, maxMessageBytes };
      this.#channel.write(this.#acceptance(FEATURE_PROVE_IDENTITY, maxMessageBytes));
      this.#channel.write(encodeFrame(FrameType.identityChallenge, challenge));
    } else {
      const error = this.#server.authorize(credentials);
      if (error !== ACCEPTED) this.#refuse(encodeStreamRefusal(error));
      else
        this.#admit(this.#acceptance(NO_FEATURES, maxMessageBytes), {
          id: this.#id,
          credentials,
          maxMessageBytes,
        });
    }
  }

  #receiveProof(bytes: Uint8Array, { identity, challenge, maxMessageBytes }: AwaitingProof): void {
    try {
      this.#reader.push(bytes);
      if (!this.#reader.peek()) return;
    } catch (error) {
      this.#drop(reasonOf(error));
      return;
    }
    if (this.#reader.type !== FrameType.identityProof) {
      this.#drop(`the client sent a ${frameTypeName(this.#reader.type)} frame before it was identified`);
      return;
    }
    this.#reader.advance();
    if (this.#reader.bufferedBytes > 0) {
      this.#drop("the client sent more data before it was identified");
      return;
    }
    this.#state = { name: "checking" };
    identity.owner(challenge).then(
      (credentials) => this.#identified({ id: this.#id, credentials, maxMessageBytes }),
      (error: unknown) => this.#drop(`cannot check the client's identity: ${String(error)}`),
    );
  }

  #identified(client: AcceptedClient): void {
    if (this.#state.name !== "checking") return;
    const error = this.#server.authorize(client.credentials);
    const verdict = new Uint8Array(ADMISSION_BYTES);
    new DataView(verdict.buffer).setInt32(0, error, true);
    const frame = encodeFrame(FrameType.admission, verdict);
    if (error !== ACCEPTED) this.#refuse(frame);
    else this.#admit(frame, client);
  }

  #acceptance(features: number, maxMessageBytes: number): Uint8Array {
    return encodeStreamAnswer({ error: ACCEPTED, features, maxMessageBytes, connectionNumber: this.#id });
  }

  /** The answer goes out before the handler learns of the connection (spec ipc 3.6). */
  #admit(answer: Uint8Array, client: AcceptedClient, libqb?: LibqbConnection): void {
    this.#state = { name: "over" };
    this.#cancelTimeout();
    this.#channel.write(answer);
    const channel = libqb?.attach(this.#channel) ?? this.#channel;
    this.#server.admit(this, channel, client);
  }

  /**
   * Sends a refusal and closes the connection, as libqb does, so that the peer can cause no more work. The answer fits
   * into the socket's buffer, where the peer can still read it.
   */
  #refuse(answer: Uint8Array): void {
    this.#channel.write(answer);
    this.abort();
  }

  #drop(reason: string): void {
    if (this.#state.name === "over") return;
    this.#server.logHandshakeError(`client ${this.#id} disconnected: ${reason}`);
    this.abort();
  }
}

function encodeStreamRefusal(error: number): Uint8Array {
  return encodeStreamAnswer({ error, features: NO_FEATURES, maxMessageBytes: 0, connectionNumber: 0 });
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
