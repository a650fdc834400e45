import { checkOptions, FUNCTION, NUMBER } from "@corosync/support";
import { MemoryGroups } from "@corosync/virtual-synchrony";

/** The sequence number of the only ring. It is that of a first Totem ring, since Totem counts in steps of four. */
const FIRST_RING_SEQUENCE = 4;

/** Options of `LocalRing`. */
export interface LocalRingOptions {
  readonly nodeId: number;
  /**
   * Schedules `turn` to run soon, but not synchronously. Pass `setImmediate`, or a function that uses a simulator's
   * clock.
   */
  readonly schedule: (turn: () => void) => void;
  /** The capacity of the send queue in bytes. Defaults to 4 MiB. */
  readonly queueBytes?: number;
}

/**
 * A single-node ring without a network, for running or trying out the services on one host. Events occur in the same
 * order as on a real ring, but no other node can join.
 */
export class LocalRing extends MemoryGroups {
  readonly #schedule: LocalRingOptions["schedule"];
  readonly #queueBytes: number;
  #queue: { readonly group: string; readonly bytes: Uint8Array }[] = [];
  #queuedBytes = 0;
  #scheduled = false;
  /** The ring forms in its first turn. */
  #state: "forming" | "formed" | "left" = "forming";

  constructor(options: LocalRingOptions) {
    checkOptions(options, { nodeId: NUMBER, schedule: FUNCTION, queueBytes: NUMBER }, ["nodeId", "schedule"]);
    const { nodeId, schedule, queueBytes = 4 * 1024 * 1024 } = options;
    super(nodeId);
    this.#schedule = schedule;
    this.#queueBytes = queueBytes;
    this.#wake();
  }

  override afterToken(work: () => boolean): () => void {
    this.#wake();
    return super.afterToken(work);
  }

  /** Leaves the ring. Nothing is delivered afterwards. */
  leave(): void {
    this.#state = "left";
    this.#queue = [];
  }

  protected override queue(group: string, bytes: Uint8Array): boolean {
    if (this.#hasLeft || this.#queuedBytes + bytes.length > this.#queueBytes) return false;
    this.#queue.push({ group, bytes });
    this.#account(bytes.length);
    this.#wake();
    return true;
  }

  get #hasLeft(): boolean {
    return this.#state === "left";
  }

  #wake(): void {
    if (this.#scheduled || this.#hasLeft) return;
    this.#scheduled = true;
    this.#schedule(() => this.#turn());
  }

  /** Does the same as a visit of the token: delivers queued messages, then runs the work that waits for it. */
  #turn(): void {
    this.#scheduled = false;
    if (this.#hasLeft) return;
    if (this.#state === "forming") this.#form();
    const queue = this.#queue;
    this.#queue = [];
    for (const { group, bytes } of queue) {
      if (this.#hasLeft) return;
      this.#account(-bytes.length);
      this.hand(group, this.nodeId, bytes);
    }
    this.tokenPassed();
    if (this.waitingWorks > 0 || this.#queue.length > 0) this.#wake();
  }

  #form(): void {
    this.#state = "formed";
    const members = [this.nodeId];
    const ringId = { representative: this.nodeId, sequence: FIRST_RING_SEQUENCE };
    this.notify({ kind: "transitional", members, left: [], joined: [], ringId });
    this.notify({ kind: "regular", members, left: [], joined: members, ringId });
  }

  #account(bytes: number): void {
    this.#queuedBytes += bytes;
    this.filled((100 * this.#queuedBytes) / this.#queueBytes);
  }
}
