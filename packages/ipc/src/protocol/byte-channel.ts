import type { PeerCredentials } from "./connection.ts";

/** Receives the bytes and events of a channel. */
export interface ByteSink {
  /** `bytes` belong to the sink from now on. */
  received(bytes: Uint8Array): void;
  /** The bytes of the oldest `write` have been sent, and their memory may be reused. */
  written(): void;
  /** The peer has disconnected. The sink must now read all remaining data, even if it is paused. */
  peerDisconnected?(): void;
  /** Called once when nothing more will be received: the peer closed (`error` is null), or the channel broke. */
  ended(error: Error | null): void;
  /** Both directions are closed. This is the last call to the sink. */
  gone(): void;
}

/** The sink of a channel that nobody uses yet. */
export const NO_SINK: ByteSink = { received() {}, written() {}, ended() {}, gone() {} };

/** Why a sink takes no more data: it continues in the next turn of the event loop, or is blocked for an unknown time. */
export type PauseReason = "yielding" | "blocked";

/** A two-way stream of bytes: a socket, or a pipe within the process. */
export interface ByteChannel {
  /** Receives the channel's data and events. The owner must set it before returning to the event loop. */
  sink: ByteSink;
  /** Sends bytes. The caller must not change them until the sink's `written` is called. */
  write(bytes: Uint8Array): void;
  /** Sends responses at once, ahead of data queued by `write`. Without this method, they go through `write` too. */
  writeResponses?(bytes: Uint8Array): void;
  /** The server's flow-control word, if the channel can read it directly. Otherwise it arrives in frames. */
  readonly flowControl?: number;
  /** Announces that a response is expected, for channels that have to poll for it. */
  expectResponse?(): void;
  /**
   * Makes a socket read at most `maxBytes` at a time, and nothing while it is paused. Call it before the first write.
   * @param duplicate returns a second file descriptor for the socket
   * @throws the system error
   */
  limitReads?(maxBytes: number, duplicate: (descriptor: number) => number): void;
  /**
   * Stops the calls of `received`. Data that is already in flight may still arrive.
   * @param reason `blocked` by default; a further call replaces it
   */
  pause(reason?: PauseReason): void;
  resume(): void;
  /** Ends the stream after all that was written. */
  end(): void;
  /** Breaks the channel at once. */
  destroy(): void;
}

/** The parts of the event loop that the core uses. */
export interface TaskScheduler {
  /** Monotonic time in ms. */
  now(): number;
  /** Runs `task` in a later turn, after tasks given before. */
  schedule(task: () => void): void;
  /** Runs `task` once after `delayMs` unless the returned function was called before. */
  setTimer(delayMs: number, task: () => void): () => void;
  /** Runs `task` after the current task and its promises. If this method is absent, `schedule` is used. */
  soon?(task: () => void): void;
}

/** A libqb client that has passed the access check. */
export interface LibqbClient {
  readonly id: number;
  readonly credentials: PeerCredentials;
  readonly maxMessageBytes: number;
}

/** The resources that a libqb client needs in addition to its socket. */
export interface LibqbConnection {
  /** The handshake reply, which tells the client where its ring buffers are. */
  readonly reply: Uint8Array;
  /** Creates the channel for the client's messages. Call it after sending the reply. */
  attach(socket: ByteChannel): ByteChannel;
  /** Called instead of `attach` when the client has left. */
  close(): void;
}

/** Creates the ring buffers for a libqb client. If that fails, it rejects with the system error. */
export type LibqbAcceptor = (client: LibqbClient, socket: ByteChannel) => Promise<LibqbConnection>;

/** The server's check of a client's identity. */
export interface IdentityCheck {
  /** 16 random bytes that name the directory a client has to own. */
  challenge(): Uint8Array;
  /** Removes the directory and returns its owner, or null if there is no such directory. */
  owner(challenge: Uint8Array): Promise<PeerCredentials | null>;
}

/** Proves a client's identity. Neither call fails: a client that cannot create a proof continues without one. */
export interface IdentityProof {
  create(challenge: Uint8Array): Promise<void>;
  remove(): Promise<void>;
}
