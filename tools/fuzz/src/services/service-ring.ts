import { BusNode, type GroupMessage, TotalOrderBus } from "@corosync/engine/testing";
import { check } from "../target.ts";

/** The capacity of the send queue. It is small, so that a few requests fill it. */
const QUEUE_BYTES = 72_000;
/** The limit on callbacks that wait for the token. Each service has a few at most. */
const CALLBACKS_MAX = 24;

/** Another member, which synchronizes as the node does: it repeats the node's messages of the group `sync`. */
class Echo extends BusNode {
  constructor(nodeId: number, of: BusNode) {
    super(nodeId);
    const group = this.join("sync", {
      deliver: (sender, message) => void (sender === of.nodeId && group.multicast(message)),
    });
  }
}

/** One node's ring, driven by a target. Other members only synchronize; the target injects the rest by `deliver`. */
export class ServiceRing extends BusNode {
  /** Called with every message that the node multicasts for its services. */
  sent: (message: Uint8Array) => void = () => undefined;
  readonly #bus = new TotalOrderBus();

  constructor() {
    super(1, QUEUE_BYTES);
    this.#bus.add(this);
  }

  protected override queue(group: string, bytes: Uint8Array, queue: "current" | "normal"): boolean {
    if (!this.occupy(group, bytes, queue)) return false;
    if (group !== "sync") this.sent(bytes);
    return true;
  }

  override afterToken(work: () => boolean): () => void {
    const cancel = super.afterToken(work);
    check(this.waitingWorks <= CALLBACKS_MAX, `more than ${CALLBACKS_MAX} callbacks wait for the token`);
    return cancel;
  }

  /** Queues a message. If nobody has joined its group, it only takes up room. */
  occupy(group: string, bytes: Uint8Array, queue: "current" | "normal" = "current"): boolean {
    return super.queue(group, bytes, queue);
  }

  /** The token goes round once. */
  rotate(): void {
    this.#bus.rotate();
  }

  /** Delivers a message in a buffer that is overwritten afterwards, as if it were reused. */
  override deliver(sender: number, { group, bytes }: GroupMessage): void {
    const reused = new Uint8Array(bytes.length + 3);
    reused.set(bytes, 3);
    super.deliver(sender, { group, bytes: reused.subarray(3) });
    reused.fill(0xdd);
  }

  /** A new ring of this node and others. */
  form(others: readonly number[]): void {
    for (const nodeId of others) if (!this.#bus.nodes.has(nodeId)) this.#bus.add(new Echo(nodeId, this));
    this.#bus.install([this.nodeId, ...others]);
  }
}
