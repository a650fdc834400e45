import { encodeRequest, type RingId } from "@corosync/engine";
import type { Icmap } from "@corosync/icmap";
import { type ExpectedVotesStore, protocol, VOTEQUORUM_BEHAVIOUR } from "@corosync/votequorum/internal";
import { CNode, type VoteFile } from "./c-rule.ts";
import { configuration, type QuorumKeys, VoteNode } from "./vote-node.ts";

/** In a ring of C nodes, the first to send its votes is this many places before the lowest id. */
const C_ORDER = 3;
const DEVICE = { name: "device" };
const { REQUEST_ID } = protocol;

/** The engine, with the operations of `CNode`. */
class OurNode extends VoteNode {
  readonly reports: boolean[] = [];
  readonly sync = this.engine.sync!;

  constructor(nodeId: number, file: VoteFile, expectedVotesStore: ExpectedVotesStore) {
    // counting.test.ts covers this intended difference.
    const behaviour = { ...VOTEQUORUM_BEHAVIOUR, weighTheOtherHalf: false };
    super(nodeId, (map) => write(map, nodeId, file), { expectedVotesStore, behaviour });
    this.quorum.subscribe(() => this.reports.push(this.quorum.quorate));
  }

  get figures() {
    const { expectedVotes, quorum } = this.engine.view!;
    return { expectedVotes, quorum };
  }

  reload(file: VoteFile): void {
    this.map.setNumber("config.totemconfig_reload_in_progress", "u8", 1);
    write(this.map, this.nodeId, file);
    this.map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
  }

  setExpected(expectedVotes: number): void {
    const { setExpectedRequest } = protocol;
    this.client().request(encodeRequest(REQUEST_ID.setExpected, setExpectedRequest, { expectedVotes }));
  }

  registerDevice(): void {
    this.client().request(encodeRequest(REQUEST_ID.deviceRegister, protocol.deviceNameRequest, DEVICE));
  }

  poll(castsVote: boolean, { representative, sequence }: RingId): void {
    const fields = {
      ...DEVICE,
      castVote: Number(castsVote),
      ringNodeId: representative,
      ringSequence: BigInt(sequence),
    };
    this.client().request(encodeRequest(REQUEST_ID.devicePoll, protocol.devicePollRequest, fields));
  }

  allowMasterWins(): void {
    const fields = { ...DEVICE, allow: 1 };
    this.client().request(
      encodeRequest(REQUEST_ID.deviceMasterWins, protocol.deviceMasterWinsRequest, fields),
    );
  }

  cancelWait(): void {
    this.map.setNumber("quorum.cancel_wait_for_all", "u8", 1);
  }

  stop(): void {
    this.engine.stop?.();
  }
}

/** Votequorum reads only the positions in the nodelist, and not the ids. */
function write(map: Icmap, nodeId: number, { votes, quorum }: VoteFile): void {
  for (const key of [...map.keys("nodelist.")]) map.delete(key);
  configuration([...votes.values()], quorum)(map, [...votes.keys()].indexOf(nodeId) + 1);
}

/** A cluster of our nodes and C nodes, all in one ring at first, that goes through a history. */
export class History {
  readonly #file: { votes: Map<number, number>; quorum: QuorumKeys };
  readonly #nodes = new Map<number, CNode | OurNode>();
  readonly #formed = new Map<number, string>();
  readonly #tracked = new Map<number, number>();
  #apart: readonly number[] = [];
  #sequence = 0;
  readonly #ringIds = new Map<number, RingId>();
  /** The nodes whose quorum device casts its vote. */
  #voting: readonly number[] = [];

  /**
   * @param order like `C_ORDER`, for rings without a C node
   * @param restates see `CNode`
   */
  constructor(
    votes: readonly number[],
    quorum: QuorumKeys,
    readonly isC: (nodeId: number) => boolean,
    readonly order: number,
    readonly restates = (_nodeId: number) => false,
  ) {
    this.#file = { votes: new Map(votes.map((own, index) => [index + 1, own])), quorum };
    this.play(`start:${[...this.#file.votes.keys()].join("")}`);
  }

  /** What each running node has told its clients, and what its tools show. */
  get seen() {
    return [...this.#nodes.values()].map(({ nodeId, reports, figures }) => ({ nodeId, reports, ...figures }));
  }

  /** The ids of the quorate nodes, as digits. */
  get quorate(): string {
    return this.#running.filter((id) => this.#nodes.get(id)!.reports.at(-1)).join("");
  }

  /**
   * Plays a step such as `kill:34`, and skips the nodes to which it does not apply.
   * - `start`, `stop`, `kill`, `restart`; `add` and `remove` change all files and reload them, as does `reload`
   * - `split` cuts these nodes off, until the next one or `heal`; `tear` first lets only them finish a ring of all
   * - `expect` sets the expected votes to those present, `cancel` ends wait_for_all
   * - `wait` ends the window of last_man_standing, and lets the devices time out once
   * - `vote` makes only these nodes' devices cast their votes, and `wins` sets master_wins
   * - `waver` makes a device change its vote just before a new ring forms, and change it back meanwhile
   */
  play(step: string): void {
    const [name = "", digits = ""] = step.split(":");
    const ids = [...digits].map(Number);
    if (name === "tear") this.#form(this.#running, ids);
    if (name === "tear" || name === "split") this.#apart = ids;
    else if (name === "heal") this.#apart = [];
    else if (name === "wait") for (const node of this.#nodes.values()) node.expireTimers();
    else if (name === "vote") this.#voting = ids;
    else if (name === "reload") this.#reload();
    else if (name === "restart") for (const part of ["stop", "start"]) this.play(`${part}:${digits}`);
    else for (const id of ids) this.#act(name, id);
    for (const ring of this.#rings)
      if (ring.some((id) => this.#formed.get(id) !== ring.join())) this.#form(ring);
    for (const ring of this.#rings) this.#pollAll(ring);
  }

  get #deviceVotes(): number {
    return Number(this.#file.quorum["device.votes"] ?? 0);
  }

  #poll(id: number, castsVote = this.#voting.includes(id)): void {
    if (this.#deviceVotes > 0) this.#nodes.get(id)!.poll(castsVote, this.#ringIds.get(id)!);
  }

  #pollAll(ring: readonly number[]): void {
    this.#deliver(ring, C_ORDER);
    for (const id of ring) this.#poll(id);
    this.#deliver(ring, C_ORDER);
  }

  /** The first change waits in the normal queue, so the messages of the synchronization overtake it. */
  #waver(node: CNode | OurNode, ring: readonly number[]): void {
    const reportCount = node.reports.length;
    this.#poll(node.nodeId, !this.#voting.includes(node.nodeId));
    const overtaken = node.sent.splice(0);
    this.#form(ring);
    node.sent.push(...overtaken);
    this.#pollAll(ring);
    // A C node believes its own outdated message until the next poll, and ours does not. Both must end alike.
    node.reports.splice(reportCount, node.reports.length - reportCount - 1);
  }

  #act(name: string, id: number): void {
    const node = this.#nodes.get(id);
    const { votes } = this.#file;
    if (node !== undefined) {
      const ring = this.#rings.find((members) => members.includes(id))!;
      const cast = this.#voting.includes(id) ? this.#deviceVotes : 0;
      if (name === "expect") node.setExpected(ring.reduce((sum, member) => sum + votes.get(member)!, cast));
      if (name === "wins") node.allowMasterWins();
      if (name === "waver") this.#waver(node, ring);
      if (name === "cancel") node.cancelWait(this.#file);
      if (name === "stop") node.stop();
      this.#deliver(ring, C_ORDER);
      if (name === "stop" || name === "kill") this.#nodes.delete(id);
    } else if (name === "start" && votes.has(id)) this.#start(id);
    else if (name === "add" && !votes.has(id)) {
      votes.set(id, 1);
      this.#reload();
    } else if (name === "remove" && votes.delete(id)) this.#reload();
  }

  #start(id: number): void {
    // C never writes the file. After removing nodes, our administrator deletes it, as votequorum(5) says.
    if ((this.#tracked.get(id) ?? 0) > this.#file.votes.size) this.#tracked.delete(id);
    const store = {
      load: () => this.#tracked.get(id) ?? 0,
      save: (votes: number) => this.#tracked.set(id, votes),
    };
    this.#nodes.set(
      id,
      this.isC(id) ? new CNode(id, this.#file, this.restates(id)) : new OurNode(id, this.#file, store),
    );
    const alone = [id];
    this.#form(alone, alone, "withoutDevice");
    if (this.#deviceVotes === 0) return;
    this.#nodes.get(id)!.registerDevice();
    this.#pollAll([id]);
  }

  #reload(): void {
    for (const node of this.#nodes.values()) node.reload(this.#file);
    for (const ring of this.#rings) this.#deliver(ring, C_ORDER);
  }

  #form(members: readonly number[], finishing = members, device: "polls" | "withoutDevice" = "polls"): void {
    const ringId = { representative: members[0]!, sequence: ++this.#sequence };
    for (const id of members) {
      const { sync } = this.#nodes.get(id)!;
      sync.init({ members, ringId, transitional: [id] });
      this.#ringIds.set(id, ringId);
      if (device === "polls") this.#poll(id);
      sync.process();
      this.#formed.set(id, finishing === members ? members.join() : "");
    }
    // With a device, messages count as they arrive, so only the same order gives the same figures.
    this.#deliver(members, members.some(this.isC) || this.#deviceVotes > 0 ? C_ORDER : this.order);
    for (const id of members) this.#nodes.get(id)!.sync[finishing.includes(id) ? "activate" : "abort"]();
  }

  #deliver(ring: readonly number[], order: number): void {
    const turn = (id: number) => (ring.indexOf(id) + order) % ring.length;
    for (const sender of ring.toSorted((a, b) => turn(a) - turn(b)))
      for (const message of this.#nodes.get(sender)!.sent.splice(0))
        for (const id of ring) this.#nodes.get(id)!.deliver(sender, message);
    if (ring.some((id) => this.#nodes.get(id)!.sent.length > 0)) this.#deliver(ring, order);
  }

  get #running(): number[] {
    return [...this.#nodes.keys()].sort();
  }

  get #rings(): number[][] {
    return [true, false].map((side) => this.#running.filter((id) => this.#apart.includes(id) === side));
  }
}
