// What clients and servers need from their transport: a stream of bytes, and an event loop.

/** Receives the bytes and events of a channel. */
export interface ByteSink {
  /** `bytes` belong to the sink from now on, unless the channel says otherwise. */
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
  /** Whether a socket is holding written bytes that it cannot send until the peer reads. */
  readonly isFull?: boolean;
  /**
   * Sends as much as possible without the event loop, for a process that is exiting. Only channels between processes
   * have this method.
   * @param unsent the bytes of the writes that have not been reported as written
   * @returns how many of those bytes have still not been sent
   * @throws if the peer is gone
   */
  flushNow?(unsent: readonly Uint8Array[]): number;
  /** Throws if the peer of a socket is gone, without needing the event loop. */
  checkPeer?(): void;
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

/** The parts of the event loop that clients and servers use. */
export interface TaskScheduler {
  /** Returns the time of a monotonic clock, in milliseconds. */
  now(): number;
  /** Runs `task` in a later turn of the event loop, after all tasks that were scheduled before it. */
  schedule(task: () => void): void;
  /** Runs `task` once after `delayMs` milliseconds. Returns a function that cancels the timer. */
  setTimer(delayMs: number, task: () => void): () => void;
  /** Runs `task` after the current task and its promises. If this method is absent, `schedule` is used. */
  soon?(task: () => void): void;
  /** Whether no scheduled task is waiting. If this method is present, a server may then respond without scheduling. */
  isIdle?(): boolean;
}
