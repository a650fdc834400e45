import type { TaskScheduler } from "../protocol/byte-channel.ts";

/** A read of this size shows that data was waiting. A full socket holds about twice as much of the shortest events. */
const LARGE_READ_BYTES = 4096;

/**
 * Remembers whether a client has just been working through a backlog. A server cannot send its reason to a client whose
 * socket is full, so this is how a client recognizes that it may have been disconnected for reading too slowly.
 *
 * A sign lasts for this turn of the event loop and the next, because the end of a stream may be noticed one turn after
 * its last data.
 */
export class BacklogSigns {
  #count = 0;
  readonly #loop: TaskScheduler;
  readonly #expireNextTurn = (): void => this.#loop.schedule(this.#expire);
  readonly #expire = (): void => {
    this.#count--;
  };

  constructor(loop: TaskScheduler) {
    this.#loop = loop;
  }

  get areRecent(): boolean {
    return this.#count > 0;
  }

  received(lengthBytes: number): void {
    if (lengthBytes >= LARGE_READ_BYTES) this.note();
  }

  note(): void {
    this.#count++;
    this.#loop.schedule(this.#expireNextTurn);
  }
}
