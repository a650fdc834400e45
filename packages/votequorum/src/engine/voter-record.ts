import { DEVICE_FLAGS, NODE_FLAG, NODE_STATE } from "../protocol/message-ids.ts";

/** A state of `NODE_STATE`. */
export type NodeStateNumber = (typeof NODE_STATE)[keyof typeof NODE_STATE];

/** The extra information of a node that has none. */
export const NO_INFORMATION = new Uint8Array(0);

/** The state of a node, as this one knows it (spec services-quorum-cmap-cfg 3.2). */
export class VoterRecord {
  state: NodeStateNumber;
  votes = 0;
  expectedVotes = 0;
  /** Bits of `NODE_FLAG`. */
  flags = 0;
  #extraInformation: Uint8Array = NO_INFORMATION;

  constructor(
    readonly id: number,
    state: NodeStateNumber = NODE_STATE.dead,
  ) {
    this.state = state;
  }

  get isMember(): boolean {
    return this.state === NODE_STATE.member;
  }

  /** The bytes that the node's quorum device has published. A nodeinfo without the flag withdraws them. */
  get extraInformation(): Uint8Array {
    return this.has(NODE_FLAG.deviceHasExtraInformation) ? this.#extraInformation : NO_INFORMATION;
  }

  set extraInformation(information: Uint8Array) {
    this.#extraInformation = information;
    this.setFlag(NODE_FLAG.deviceHasExtraInformation, information.length > 0);
  }

  has(flag: number): boolean {
    return (this.flags & flag) !== 0;
  }

  setFlag(flag: number, on: boolean): void {
    this.flags = on ? (this.flags | flag) >>> 0 : (this.flags & ~flag) >>> 0;
  }

  clearDeviceFlags(): void {
    this.setFlag(DEVICE_FLAGS, false);
  }
}

/** Node ids are compared as signed numbers, as C does: the tie breaker depends on it. */
export function signedId(nodeId: number): number {
  return nodeId | 0;
}

/** The most nodes that are remembered, dead ones included. It is enough for the largest ring. */
const MAX_NODES = 385;

/**
 * All nodes that were ever seen, in the same order as in C, because clients see the order in events. A new node goes
 * before the first one with a larger id or, if there is none, before the last one.
 */
export class NodeList implements Iterable<VoterRecord> {
  readonly #nodes: VoterRecord[];
  readonly #byId: Map<number, VoterRecord>;

  constructor(own: VoterRecord) {
    this.#nodes = [own];
    this.#byId = new Map([[own.id, own]]);
  }

  get length(): number {
    return this.#nodes.length;
  }

  [Symbol.iterator](): Iterator<VoterRecord> {
    return this.#nodes[Symbol.iterator]();
  }

  find(nodeId: number): VoterRecord | null {
    return this.#byId.get(nodeId) ?? null;
  }

  /** Adds a node. Returns null when the list is full and has no dead node to replace. */
  add(nodeId: number): VoterRecord | null {
    if (this.#nodes.length >= MAX_NODES && !this.#removeDead()) return null;
    const node = new VoterRecord(nodeId);
    const larger = this.#nodes.findIndex(({ id }) => signedId(nodeId) < signedId(id));
    this.#nodes.splice(larger === -1 ? Math.max(0, this.#nodes.length - 1) : larger, 0, node);
    this.#byId.set(nodeId, node);
    return node;
  }

  /** The nodes whose state is `member`. */
  members(): VoterRecord[] {
    return this.#nodes.filter((node) => node.isMember);
  }

  #removeDead(): boolean {
    const dead = this.#nodes.findIndex(({ state }) => state === NODE_STATE.dead);
    if (dead !== -1) this.#byId.delete(this.#nodes.splice(dead, 1)[0]!.id);
    return dead !== -1;
  }
}
