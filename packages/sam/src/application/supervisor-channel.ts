import { fstatSync } from "node:fs";
import { Socket } from "node:net";
import { CsError } from "@corosync/client";
import type { FrameReader } from "../protocol/frame-reader.ts";
import { NO_ERROR, replyReader } from "../protocol/replies.ts";

/** The values that a supervisor passes to a new instance in its first frame. */
export interface InitialState {
  readonly warnSignal: number;
  readonly data: Uint8Array;
}

/** Receives the channel's events other than replies. */
export interface ChannelReceiver {
  checkRequested(): void;
  /** Called once when the supervisor is gone or the peer violates the protocol. */
  lost(): void;
}

interface Waiter {
  readonly operation: string;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** An instance's end of the channel to its supervisor. It keeps the process alive only while an answer is due. */
export class SupervisorChannel {
  /** Resolves with the first frame, or rejects with CS_ERR_LIBRARY if the channel is lost before it. */
  readonly initialState: Promise<InitialState>;
  readonly #socket: Socket;
  readonly #receiver: ChannelReceiver;
  readonly #reader: FrameReader;
  #waiters: Waiter[] = [];
  /** Settles `initialState`. It is null once the first frame has arrived. */
  #initialWaiter: PromiseWithResolvers<InitialState> | null;
  #lost = false;

  /** @throws Error if the descriptor is not a socket */
  constructor(fd: number, receiver: ChannelReceiver) {
    // After a `stat` of a socket without `bigint`, Node no longer resolves symbolic links in the program's imports.
    if (!fstatSync(fd, { bigint: true }).isSocket())
      throw new Error(`file descriptor ${fd} is not a socket to a supervisor`);
    this.#socket = new Socket({ fd, readable: true, writable: true });
    this.#receiver = receiver;
    this.#initialWaiter = Promise.withResolvers();
    this.initialState = this.#initialWaiter.promise;
    this.#reader = replyReader({
      reply: (error) => this.#reply(error),
      checkRequested: () => receiver.checkRequested(),
      instance: (warnSignal, data) => this.#initialStateReceived({ warnSignal, data }),
      broken: () => this.#lose(),
    });
    this.#socket.on("data", (chunk: Uint8Array) => this.#reader.push(chunk));
    this.#socket.on("error", () => this.#lose());
    this.#socket.on("close", () => this.#lose());
  }

  /** Sends a command and resolves once it is written. @throws CsError CS_ERR_LIBRARY if the supervisor is gone */
  send(operation: string, command: Uint8Array, body?: Uint8Array): Promise<void> {
    if (this.#lost) return Promise.reject(lostError(operation));
    return new Promise((resolve, reject) => {
      const written = (error?: Error | null) => (error ? reject(lostError(operation)) : resolve());
      this.#socket.cork();
      if (body === undefined || body.length === 0) this.#socket.write(command, written);
      else {
        this.#socket.write(command);
        this.#socket.write(body, written);
      }
      this.#socket.uncork();
    });
  }

  /**
   * Sends a command and waits for the reply.
   * @throws CsError with the supervisor's error; CS_ERR_LIBRARY if the supervisor is lost before it replies
   */
  async ask(operation: string, command: Uint8Array, body?: Uint8Array): Promise<void> {
    if (this.#lost) throw lostError(operation);
    const answered = new Promise<void>((resolve, reject) => {
      this.#waiters.push({ operation, resolve, reject });
    });
    this.#socket.ref();
    await Promise.all([answered, this.send(operation, command, body)]);
  }

  #initialStateReceived(initialState: InitialState): void {
    const waiter = this.#initialWaiter;
    this.#initialWaiter = null;
    this.#unrefIfIdle();
    if (waiter === null) this.#lose();
    else waiter.resolve(initialState);
  }

  #reply(error: number): void {
    const waiter = this.#waiters.shift();
    this.#unrefIfIdle();
    if (waiter === undefined) this.#lose();
    else if (error === NO_ERROR) waiter.resolve();
    else waiter.reject(new CsError(error, waiter.operation));
  }

  #unrefIfIdle(): void {
    if (this.#waiters.length === 0 && this.#initialWaiter === null) this.#socket.unref();
  }

  #lose(): void {
    if (this.#lost) return;
    this.#lost = true;
    this.#socket.destroy();
    for (const { operation, reject } of this.#waiters) reject(lostError(operation));
    this.#waiters = [];
    this.#initialWaiter?.reject(lostError("sam register"));
    this.#initialWaiter = null;
    this.#receiver.lost();
  }
}

function lostError(operation: string): CsError {
  return new CsError("CS_ERR_LIBRARY", operation, { cause: new Error("the supervisor is gone") });
}
