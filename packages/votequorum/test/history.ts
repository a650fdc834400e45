import type { Icmap } from "@corosync/icmap";
import { encodeRequest } from "@corosync/service";
import { type ExpectedVotesStore, protocol, VOTEQUORUM_BEHAVIOUR } from "@corosync/votequorum/internal";
import { CNode, type VoteFile } from "./c-rule.ts";
import { configuration, type QuorumKeys, VoteNode } from "./vote-node.ts";

/** In a ring of C nodes, the first to send its votes is this many places before the lowest id. */
const C_ORDER = 3;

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
    const { REQUEST_ID, setExpectedRequest } = protocol;
    this.client().request(encodeRequest(REQUEST_ID.setExpected, setExpectedRequest, { expectedVotes }));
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
   * - `wait` ends the window of last_man_standing
   */
  play(step: string): void {
    const [name = "", digits = ""] = step.split(":");
    const ids = [...digits].map(Number);
    if (name === "tear") this.#form(this.#running, ids);
    if (name === "tear" || name === "split") this.#apart = ids;
    else if (name === "heal") this.#apart = [];
    else if (name === "wait") for (const node of this.#nodes.values()) node.expireTimers();
    else if (name === "reload") this.#reload();
    else if (name === "restart") for (const part of ["stop", "start"]) this.play(`${part}:${digits}`);
    else for (const id of ids) this.#act(name, id);
    for (const ring of this.#rings)
      if (ring.some((id) => this.#formed.get(id) !== ring.join())) this.#form(ring);
  }

  #act(name: string, id: number): void {
    const node = this.#nodes.get(id);
    const { votes } = this.#file;
    if (node !== undefined) {
      const ring = this.#rings.find((members) => members.includes(id))!;
      if (name === "expect") node.setExpected(ring.reduce((sum, member) => sum + votes.get(member)!, 0));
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
    this.#form([id]);
  }

  #reload(): void {
    for (const node of this.#nodes.values()) node.reload(this.#file);
    for (const ring of this.#rings) this.#deliver(ring, C_ORDER);
  }

  #form(members: readonly number[], finishing = members): void {
    const ringId = { representative: members[0]!, sequence: ++this.#sequence };
    for (const id of members) {
      const { sync } = this.#nodes.get(id)!;
      sync.init({ members, ringId, transitional: [id] });
      sync.process();
      this.#formed.set(id, finishing === members ? members.join() : "");
    }
    this.#deliver(members, members.some(this.isC) ? C_ORDER : this.order);
    for (const id of members) this.#nodes.get(id)!.sync[finishing.includes(id) ? "activate" : "abort"]();
  }

  #deliver(ring: readonly number[], order: number): void {
    const turn = (id: number) => (ring.indexOf(id) + order) % ring.length;
    for (const sender of ring.toSorted((a, b) => turn(a) - turn(b)))
      for (const message of this.#nodes.get(sender)!.sent.splice(0))
        for (const id of ring) this.#nodes.get(id)!.deliver(sender, message);
  }

  get #running(): number[] {
    return [...this.#nodes.keys()].sort();
  }

  get #rings(): number[][] {
    return [true, false].map((side) => this.#running.filter((id) => this.#apart.includes(id) === side));
  }
}
