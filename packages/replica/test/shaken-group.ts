import { type OrderedNode, type OrderedRing, TotalOrder } from "@corosync/service/testing";
import type { ConfigurationChange } from "@corosync/totem";
import {
  Keeper,
  MemoryDisk,
  MemoryLines,
  type Outcome,
  type Proposal,
  Replica,
  type ReplicaHost,
  type StateMachine,
} from "../src/index.ts";

/** A list to which commands add their numbers. */
const LIST: StateMachine<number[], number, number> = {
  initial: () => [],
  apply: (list, command) => list.push(command),
  snapshot: (list) => list,
  restore: (items) => [...items],
};

/** The interval between calls of `Replica.tick`. */
const TICK_MS = 250;
/** A ring goes on for at most this long after one of its engines has died. */
const TOKEN_MS = 1000;
/** Small enough that a snapshot is written now and then. */
const LOG_CHARACTERS = 4000;

/** The same list with `merge`, so that every side may write. */
const MERGED_LIST: StateMachine<number[], number, number> = {
  ...LIST,
  merge: (ours, theirs) => [...ours, ...theirs.filter((command) => !ours.includes(command))],
};

interface Message {
  readonly from: Program;
  readonly event: "joins" | "leaves" | Uint8Array;
}

interface Program {
  readonly node: Node;
  readonly pid: number;
  readonly replica: Replica<number[], number, number>;
  isMember: boolean;
  /** The messages that are on their way to it on lines. */
  readonly arrivals: ((breaks: boolean) => void)[];
  /** Whether the program's start has been saved to its disk. */
  hasBegun: boolean;
  /** How much of the list was compared. */
  compared: number;
  list: number[];
  history: string;
}

class Node implements OrderedNode<Message> {
  /** Null while the engine does not run. */
  ring: OrderedRing<Message> | null = null;
  delivered = 0;
  /** The messages that wait for the token. */
  queue: Message[] = [];
  /** Members of the group, as told to its programs. */
  view: readonly Program[] = [];
  program: Program | null = null;
  readonly disk = new MemoryDisk();

  constructor(
    readonly nodeId: number,
    readonly group: ShakenGroup,
  ) {}

  deliver(_sender: number, { from, event }: Message): void {
    const { program } = this;
    if (event instanceof Uint8Array) {
      if (program?.isMember && this.view.includes(from))
        program.replica.message(from.node.nodeId, from.pid, event);
    } else {
      const others = this.view.filter((other) => other !== from);
      this.view = event === "joins" ? [...others, from] : others;
      const joins = event === "joins" && from === program;
      if (joins) program.isMember = true;
      if (program?.isMember) program.replica.membership(this.view.map(processOf));
      if (joins) this.tellRing();
    }
    if (this.group.below(2) === 0) program?.replica.flush();
  }

  /** Keeps only the group members whose nodes come from the same previous ring. */
  configurationChanged({ kind, members, joined }: ConfigurationChange): void {
    if (kind === "transitional") return;
    this.view = this.view.filter(
      ({ node: { nodeId } }) => members.includes(nodeId) && !joined.includes(nodeId),
    );
  }

  tellRing(): void {
    const { id, members } = this.ring!;
    this.program!.replica.configuration(`${id.representative}.${id.sequence}`, members);
  }
}

/**
 * Runs replicas in a group that splits, merges and loses members, in exactly the ways that Extended Virtual Synchrony
 * allows: when a ring ends, nodes that stay together deliver the same messages, and skip those that only other nodes
 * had. Throws as soon as two replicas differ or a command is applied twice.
 */
export class ShakenGroup {
  readonly nodes: readonly Node[];
  readonly #order = new TotalOrder<Message, Node>();
  /** Commands whose proposers were told that they are applied. */
  readonly acknowledged = new Set<number>();
  /** For each history, the longest list that any replica has had. */
  readonly lists = new Map<string, number[]>();
  /** How often a replica's state was replaced because it differed. */
  diverged = 0;
  /** The number of commands whose outcome is unknown. */
  unknown = 0;
  /** The disk writes in progress. */
  readonly #writes: (() => void)[] = [];
  /** How many steps pass, on average, before the clock moves. */
  pace = 4;
  /** One in this many messages breaks its line. */
  lineLife = Number.POSITIVE_INFINITY;
  /** Programs that do nothing at present, as if they were stopped or busy computing. */
  readonly stopped = new Set<Program | null>();
  /** How often a member has become read-only. */
  readOnly = 0;
  /** The lines ignore partitions of the ring, as they do when a firewall drops only UDP. */
  readonly lines = new MemoryLines<Program>((_from, to, arrive) => to.arrivals.push(arrive));
  /** Large messages that wait for room. */
  #streams: { readonly program: Program; readonly rest: Iterator<Uint8Array> }[] = [];
  /** When each ring that has lost an engine notices it. */
  readonly #tokenLossMs = new Map<OrderedRing<Message> | null, number>();
  #nowMs = 0;
  #pids = 100;
  #commands = 0;
  #seed: number;

  /**
   * @param returnMs how long a program that lost its engine may take to return; with 0 it ends with its engine
   * @param keeps whether programs have disks, from which they recover after a restart
   */
  constructor(
    nodeCount: number,
    seed: number,
    readonly returnMs: number,
    readonly merges = false,
    readonly keeps = false,
  ) {
    this.#seed = seed;
    this.nodes = Array.from({ length: nodeCount }, (_, i) => this.#order.add(new Node(i + 1, this)));
    this.form([this.nodes]);
  }

  below(limit: number): number {
    this.#seed = (Math.imul(this.#seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.#seed / 2 ** 32) * limit);
  }

  pick<T>(list: readonly T[]): T {
    return list[this.below(list.length)]!;
  }

  get programs(): Program[] {
    return this.nodes.flatMap(({ program }) => program ?? []);
  }

  startProgram(node: Node): void {
    const { nodeId } = node;
    const pid = this.#pids++;
    const send = (message: Uint8Array) => {
      if (program.isMember) node.queue.push({ from: program, event: message });
    };
    let keeper: Keeper | null = null;
    const host: ReplicaHost = {
      send,
      promise: (message) => (keeper === null ? send(message) : keeper.promise(message)),
      stream: (messages) => {
        const rest = messages[Symbol.iterator]();
        const first = rest.next();
        if (!first.done) node.queue.push({ from: program, event: first.value });
        this.#streams.push({ program, rest });
      },
      settled: (proposal, outcome) => this.#settled(proposal, outcome),
      invite: (term, _count, take) => this.lines.invite(program, term, take, send),
      accept: (_sender, invitation, take) => this.lines.accept(program, invitation, take),
      changed: () => {
        if (!program.replica.writable) this.readOnly++;
      },
      diverged: () => this.diverged++,
      failed: (reason) => {
        throw new Error(reason);
      },
      nowMs: () => this.#nowMs,
      timeMs: () => this.#nowMs,
      random: () => this.below(2 ** 32),
    };
    const replica = new Replica(this.merges ? MERGED_LIST : LIST, { nodeId, pid }, host, {
      returnMs: this.returnMs,
      soloEntries: 3,
      ...(this.below(2) === 0 ? { keptEntries: 20 } : {}),
      ...(this.keeps ? { disk: { name: "d", saved: node.disk.saved } } : {}),
    });
    const program: Program = {
      node,
      pid,
      replica,
      isMember: false,
      arrivals: [],
      hasBegun: !this.keeps,
      compared: 0,
      list: [],
      history: "",
    };
    replica.setNodes(
      this.nodes.map(({ nodeId }) => nodeId),
      [],
    );
    node.program = program;
    if (!this.keeps) {
      node.queue.push({ from: program, event: "joins" });
      return;
    }
    const failed = (error: unknown) => {
      throw error;
    };
    const disk = node.disk.open((write) => this.#writes.push(write));
    keeper = new Keeper(disk, replica, send, failed, LOG_CHARACTERS);
    void keeper.begin().then(() => {
      program.hasBegun = true;
      if (node.program === program) node.queue.push({ from: program, event: "joins" });
    });
  }

  endProgram(node: Node): void {
    const { program } = node;
    if (program === null) return;
    node.program = null;
    node.disk.cut(this.below(2) === 0);
    node.queue.push({ from: program, event: "leaves" });
  }

  /** Ends the node's engine and its program at the same moment. */
  cutPower(node: Node): void {
    node.program = null;
    node.disk.cut(this.below(2) === 0);
    this.loseEngine(node);
  }

  /** Sometimes completes a random disk write, and then lets pending promise callbacks run. */
  async write(): Promise<void> {
    if (this.below(4) === 0 && this.#writes.length > 0)
      this.#writes.splice(this.below(this.#writes.length), 1)[0]!();
    for (let hops = 0; hops < 4; hops++) await null;
  }

  /** Ends the engine. Unless `returnMs` is 0, its program survives and joins again when the engine is back. */
  loseEngine(node: Node): void {
    if (this.returnMs === 0) node.program = null;
    if (!this.#tokenLossMs.has(node.ring)) this.#tokenLossMs.set(node.ring, this.#nowMs + TOKEN_MS);
    node.ring = null;
    node.delivered = 0;
    node.queue = [];
    node.view = [];
    const { program } = node;
    if (program === null) return;
    program.isMember = false;
    program.replica.disconnected();
    if (program.hasBegun) node.queue.push({ from: program, event: "joins" });
  }

  propose(program: Program): void {
    program.replica.propose({ text: `${++this.#commands}` });
    if (this.below(2) === 0) program.replica.flush();
  }

  /** Some node sends or delivers something, and some time passes. */
  step(): void {
    if (this.#streams.length > 0) this.#stream();
    const node = this.pick(this.nodes);
    if (this.below(this.pace) === 0) this.pass(this.below(20));
    if (node.ring === null || this.stopped.has(node.program)) return;
    if (this.#nowMs > (this.#tokenLossMs.get(node.ring) ?? this.#nowMs))
      this.form([this.nodes.filter(({ ring }) => ring === node.ring)]);
    const arrivals = node.program?.arrivals ?? [];
    if (arrivals.length > 0 && this.below(2) === 0)
      arrivals.splice(this.below(arrivals.length), 1)[0]!(this.below(this.lineLife) === 0);
    else if (this.below(3) === 0) {
      const message = node.queue.shift();
      if (message !== undefined) node.ring.log.push({ sender: node.nodeId, message });
    } else if (!this.#order.catchUp(node, 1)) node.program?.replica.flush(this.below(4) === 0);
    this.#compare(node.program);
  }

  #stream(): void {
    const stream = this.pick(this.#streams);
    const { program, rest } = stream;
    const isLost = program.node.program !== program || program.node.ring === null;
    const next = isLost ? rest.return?.() : rest.next();
    if (next === undefined || next.done) this.#streams = this.#streams.filter((other) => other !== stream);
    else program.node.queue.push({ from: program, event: next.value });
  }

  pass(ms: number): void {
    const ticks = Math.floor((this.#nowMs + ms) / TICK_MS) > Math.floor(this.#nowMs / TICK_MS);
    this.#nowMs += ms;
    if (!ticks) return;
    for (const program of this.programs)
      if (program.isMember && !this.stopped.has(program)) program.replica.tick();
  }

  /** The nodes of each side become a ring of their own; an engine that did not run starts. */
  form(sides: readonly (readonly Node[])[]): void {
    this.install(sides);
    this.tell(sides);
  }

  /** Delivers the old rings' last messages and installs the new rings. `tell` then reports them to the programs. */
  install(sides: readonly (readonly Node[])[]): void {
    for (const nodes of sides) {
      const everyoneHas = this.pick(nodes).delivered + this.below(5);
      this.#order.install(
        nodes.map(({ nodeId }) => nodeId),
        everyoneHas,
      );
    }
  }

  tell(sides: readonly (readonly Node[])[]): void {
    for (const nodes of sides) {
      const view = [...new Set(nodes.flatMap((node) => node.view))];
      for (const node of nodes) {
        // The engine may have died since the ring was installed.
        if (node.ring === null) continue;
        node.view = view;
        if (!node.program?.isMember) continue;
        node.program.replica.membership(view.map(processOf));
        node.tellRing();
      }
    }
  }

  #settled(proposal: Proposal, outcome: Outcome): void {
    if (outcome === "unknown") this.unknown++;
    else this.acknowledged.add(Number(proposal.text));
  }

  /** Checks that replicas at the same place have the same list. */
  #compare(program: Program | null): void {
    if (program === null) return;
    const { state, history } = program.replica;
    if (state !== program.list || history !== program.history || this.merges) program.compared = 0;
    program.list = state;
    program.history = history;
    const list = this.lists.get(history) ?? [];
    this.lists.set(history, list);
    for (; program.compared < state.length; program.compared++) {
      const command = state[program.compared]!;
      if (program.compared === list.length) {
        if (list.includes(command)) throw new Error(`command ${command} is applied twice`);
        list.push(command);
      } else if (list[program.compared] !== command)
        throw new Error(
          `place ${program.compared} of ${history}: ${command} at node ${program.node.nodeId}, elsewhere ${list[program.compared]}`,
        );
    }
  }
}

function processOf({ node, pid }: Program): { nodeId: number; pid: number } {
  return { nodeId: node.nodeId, pid };
}
