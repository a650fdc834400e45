import { ByteSpan } from "@corosync/codec";
import type { EventLoop } from "./event-loop.ts";

/** The most tokens that are queued. Any more would be duplicates. */
const WAITING_TOKENS_MAX = 8;
/** The interval at which a congested transport is checked, in milliseconds. */
const CONGESTION_POLL_MS = 1;
/**
 * The pause before a visit that has room for more messages. A token that returns at once finds only a message or two,
 * yet costs every node as much as one that finds thirty, and takes CPU time from the programs that multicast.
 */
const BATCHING_PAUSE_MS = 0.05;

/**
 * - "ready": the next token may visit at once
 * - "visited": a token has visited in this turn of the event loop. A saturated ring would otherwise visit a node up to 32
 *   times in one turn, starving timers and clients.
 * - "congested": the kernel has not accepted the packets of the last visit. This applies the network's back-pressure.
 * - "batching": other programs were given time to queue more messages, which have yet to be read
 */
type State = "ready" | "visited" | "congested" | "batching";

interface PacerHost {
  readonly loop: EventLoop;
  /** As `TotemDriverOptions.sleep`. */
  readonly sleep: ((ms: number) => void) | undefined;
  isCongested(): boolean;
  couldSendMore(): boolean;
  /** Whether the node has left the ring that the waiting tokens belong to. */
  hasLeftRing(): boolean;
  visit(token: ByteSpan, from: string): void;
}

/** Decides when an ORF token visits the ring. Other packets overtake a token that waits. */
export class TokenPacer {
  readonly #host: PacerHost;
  readonly #waiting: { readonly token: ByteSpan; readonly from: string }[] = [];
  #state: State = "ready";

  constructor(host: PacerHost) {
    this.#host = host;
  }

  /** Lets a token visit now, or a copy of it later. */
  take(token: ByteSpan, from: string): void {
    if (this.#state === "ready" && this.#advance() === "visited") this.#host.visit(token, from);
    else if (this.#waiting.length < WAITING_TOKENS_MAX)
      this.#waiting.push({ token: new ByteSpan(token.copy()), from });
  }

  /** Enters the state for a token whose turn has come, and arranges for the end of that state. */
  #advance(): State {
    const { loop, sleep } = this.#host;
    if (this.#host.isCongested()) {
      this.#state = "congested";
      loop.setTimer(CONGESTION_POLL_MS, this.#stateEnded);
    } else if (sleep !== undefined && this.#state !== "batching" && this.#host.couldSendMore()) {
      this.#state = "batching";
      sleep(BATCHING_PAUSE_MS);
      // Wait two turns: the first reads the messages that programs sent during the pause.
      loop.schedule(() => loop.schedule(this.#stateEnded));
    } else {
      this.#state = "visited";
      loop.schedule(this.#stateEnded);
    }
    return this.#state;
  }

  readonly #stateEnded = (): void => {
    if (this.#host.hasLeftRing()) this.#waiting.length = 0;
    const next = this.#waiting[0];
    if (next === undefined) this.#state = "ready";
    else if (this.#advance() === "visited") {
      this.#waiting.shift();
      this.#host.visit(next.token, next.from);
    }
  };
}
