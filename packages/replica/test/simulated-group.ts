import type { CsError } from "@corosync/engine";
import { type OrderedNode, type OrderedRing, TotalOrder } from "@corosync/engine/testing";
import type { ConfigurationChange } from "@corosync/totem/internal";
import type { ReplicaEvent } from "../src/index.ts";
import {
  type Application,
  Database,
  LogStorage,
  type Mode,
  Replica,
  type ReplicaHost,
  type ReplicaOptions,
  TICK_MS,
} from "../src/internal/engine.ts";
import { SimulatedDisk, SimulatedSyncError } from "../src/storage/simulated-disk.ts";

/** A list to which commands add their numbers. */
class List implements Application {
  items: number[] = [];

  apply(command: Buffer): number {
    return this.items.push(Number(`${command}`));
  }

  /** The state is in the last chunk, as commands may be applied until then. */
  *snapshot() {
    yield Buffer.from(" ");
    yield Buffer.from(JSON.stringify(this.items));
  }

  openSnapshot() {
    const chunks: Buffer[] = [];
    const install = () => {
      this.items = JSON.parse(chunks.join(""));
    };
    return { add: (chunk: Buffer) => void chunks.push(chunk), install };
  }
}

/** A ring goes on for at most this long after one of its engines has died. */
const TOKEN_MS = 1000;

interface Message {
  readonly from: Program;
  readonly event: "joins" | "leaves" | Uint8Array;
}

export interface Program {
  readonly node: Node;
  readonly pid: number;
  readonly replica: Replica;
  readonly application: List;
  /** The reads that wait, each with the number of writes that it must see. */
  reads: { readonly round: number; readonly least: number }[];
  readonly events: Pick<ReplicaEvent, "type">[];
  /** Writes to its disk, if it has one. */
  commit: (() => void) | null;
  isMember: boolean;
  isClosing: boolean;
  error: CsError | null;
  /** How much of the list was compared. */
  compared: number;
  list: number[];
}

export class Node implements OrderedNode<Message> {
  /** Null while the engine does not run. */
  ring: OrderedRing<Message> | null = null;
  delivered = 0;
  /** The messages that wait for the token. */
  queue: Message[] = [];
  /** Members of the group, as reported to its programs. */
  view: readonly Program[] = [];
  programs: Program[] = [];
  disk = new SimulatedDisk();
  /** By how much the wall clock is wrong. */
  skewMs = 0;
  /** The least time that a sync of its disk takes. */
  syncMs = 0;

  constructor(
    readonly nodeId: number,
    readonly group: SimulatedGroup,
  ) {}

  get members(): Program[] {
    return this.programs.filter(({ isMember }) => isMember);
  }

  deliver(_sender: number, { from, event }: Message): void {
    if (event instanceof Uint8Array) {
      if (this.view.includes(from))
        for (const { replica } of this.members) replica.message(from.node.nodeId, from.pid, event);
    } else {
      const others = this.view.filter((other) => other !== from);
      this.view = event === "joins" ? [...others, from] : others;
      const joins = event === "joins" && this.programs.includes(from);
      if (joins) from.isMember = true;
      for (const program of this.members) this.reportMembers(program);
      if (joins) this.reportRing(from);
    }
    if (this.group.below(2) === 0) for (const program of this.members) this.group.flush(program);
  }

  /** Keeps only the group members whose nodes come from the same previous ring. */
  configurationChanged({ kind, members, joined }: ConfigurationChange): void {
    if (kind === "transitional") return;
    this.view = this.view.filter(
      ({ node: { nodeId } }) => members.includes(nodeId) && !joined.includes(nodeId),
    );
  }

  reportMembers({ replica }: Program): void {
    const processes = this.view.map(({ node, pid }) => ({ nodeId: node.nodeId, pid }));
    replica.membership(processes.sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid));
  }

  reportRing({ replica }: Program): void {
    const { id, members } = this.ring!;
    replica.configuration(`${id.representative}.${id.sequence}`, members);
  }
}

/**
 * Runs replicas in a group that splits, merges and loses members, in exactly the ways that Extended Virtual Synchrony
 * allows: when a ring ends, nodes that stay together deliver the same messages, and skip those that only other nodes
 * had. While `isStrict`, it throws as soon as two replicas differ, a command is applied twice, a read misses an
 * acknowledged write, or a replica stops.
 */
export class SimulatedGroup {
  readonly nodes: readonly Node[];
  /** Commands whose proposers were notified that they are applied. */
  readonly acknowledged = new Set<number>();
  /** The programs that have stopped with an error. */
  readonly failed: Program[] = [];
  /** Nodes that do nothing at present. */
  readonly stopped = new Set<Node>();
  /** The nodes that the configuration lists. */
  listed: readonly number[];
  isStrict = true;
  reads = 0;
  nowMs = 0;
  readonly #order = new TotalOrder<Message, Node>();
  /** The longest list that any replica has had, and the length of the longest that was acknowledged. */
  readonly #list: number[] = [];
  #acknowledgedLength = 0;
  /** The disk writes in progress. */
  readonly #writes: { readonly work: () => void; readonly dueMs: number }[] = [];
  /** Large messages that wait for room. */
  #streams: { readonly program: Program; readonly rest: Iterator<Uint8Array>; readonly queue: Message[] }[] =
    [];
  /** When each ring that has lost an engine notices it. */
  readonly #tokenLossMs = new Map<OrderedRing<Message> | null, number>();
  #pids = 100;
  #commands = 0;
  #seed: number;

  constructor(
    nodeCount: number,
    seed: number,
    readonly mode: Mode = "memory",
  ) {
    this.#seed = seed;
    this.nodes = Array.from({ length: nodeCount }, (_, i) => this.#order.add(new Node(i + 1, this)));
    this.listed = this.nodes.map(({ nodeId }) => nodeId);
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
    return this.nodes.flatMap(({ programs }) => programs);
  }

  start(node: Node, options: Partial<ReplicaOptions> = {}): Program {
    const pid = this.#pids++;
    const send = (message: Uint8Array) => {
      if (program.isMember) node.queue.push({ from: program, event: message });
    };
    const host: ReplicaHost = {
      send,
      stream: (messages) => {
        const rest = messages[Symbol.iterator]();
        const first = rest.next();
        if (!first.done) send(first.value);
        this.#streams.push({ program, rest, queue: node.queue });
      },
      notify: (event) => program.events.push(event),
      failed: (error) => {
        program.error = error;
        this.failed.push(program);
        this.kill(program);
      },
      monotonicMs: () => this.nowMs + 1000 * pid,
      wallClockMs: () => 1e12 + this.nowMs + node.skewMs,
      random: () => this.below(2 ** 24) * 2 ** 24 + this.below(2 ** 24),
    };
    const application = new List();
    const replica = new Replica(application, { nodeId: node.nodeId, pid }, host, {
      mode: this.mode,
      nodes: this.listed,
      returnMs: 3000,
      limitBytes: 2 ** 30,
      keptBytes: this.below(2) === 0 ? 5000 : 2 ** 25,
      ...options,
    });
    const state = { isMember: false, isClosing: false, error: null, compared: 0, list: [], reads: [] };
    const program: Program = { node, pid, replica, application, events: [], commit: null, ...state };
    if (replica.persistence !== null) {
      const directory = node.disk.open((work) =>
        this.#writes.push({ work, dueMs: this.nowMs + node.syncMs }),
      );
      const database = new Database(directory.connection);
      const storage = new LogStorage(directory, database, replica.persistence, {
        owner: "a simulation",
        nowMs: () => this.nowMs,
        synced: () => this.flush(program),
        failed: (error) =>
          error instanceof SimulatedSyncError ? this.kill(program) : host.failed(error as CsError),
      });
      application.items = database.record("items") ?? [];
      database.commit();
      program.commit = () => {
        if (replica.persistence!.hasChanges) database.setRecord("items", application.items);
        storage.commit();
      };
    }
    node.programs.push(program);
    node.queue.push({ from: program, event: "joins" });
    return program;
  }

  flush(program: Program, all = false): void {
    const { replica, reads, application } = program;
    if (!program.node.programs.includes(program)) return;
    replica.flush(all);
    if (program.error === null) program.commit?.();
    while (reads.length > 0 && reads[0]!.round <= replica.servedRead) {
      const { least } = reads.shift()!;
      this.reads++;
      if (this.isStrict && application.items.length < least)
        throw new Error(`a read sees ${application.items.length} of ${least} acknowledged writes`);
    }
  }

  /** Ends a program in good order: it goes once it has handed over its votes. */
  close(program: Program): void {
    program.isClosing = true;
    program.replica.leave();
  }

  kill(program: Program): void {
    const { node } = program;
    node.programs = node.programs.filter((other) => other !== program);
    program.isMember = false;
    if (program.commit !== null) node.disk.killProgram();
    node.queue.push({ from: program, event: "leaves" });
  }

  /** Ends the node's engine and its programs at the same moment. */
  cutPower(node: Node): void {
    for (const program of node.programs) this.kill(program);
    node.disk.cutPower((limit) => this.below(limit));
    this.loseEngine(node);
  }

  /** Ends the engine. Its programs join again when it is back. */
  loseEngine(node: Node): void {
    if (!this.#tokenLossMs.has(node.ring)) this.#tokenLossMs.set(node.ring, this.nowMs + TOKEN_MS);
    node.ring = null;
    node.delivered = 0;
    node.queue = [];
    node.view = [];
    for (const program of node.programs) {
      program.isMember = false;
      program.replica.disconnected();
      node.queue.push({ from: program, event: "joins" });
    }
  }

  /** Changes the list of nodes in the configuration of some nodes. */
  reload(listed: readonly number[], nodes = this.nodes): void {
    this.listed = listed;
    for (const { programs } of nodes) for (const { replica } of programs) replica.setNodes(listed);
  }

  /** @returns the command */
  propose(program: Program): number {
    const command = ++this.#commands;
    program.replica.propose({
      command: Buffer.from(`${command}`),
      isWrite: true,
      settle: (outcome) => {
        if (outcome === "unknown") return;
        this.acknowledged.add(command);
        this.#acknowledgedLength = Math.max(this.#acknowledgedLength, outcome.value as number);
      },
    });
    if (this.below(2) === 0) this.flush(program);
    return command;
  }

  read(program: Program): void {
    program.reads.push({ round: program.replica.read(), least: this.#acknowledgedLength });
  }

  /** Takes steps for a time, or until `isDone`. @param each is called after each step */
  async run(ms: number, each: () => unknown = () => false): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.step();
      if (each() === true) return;
      if (this.mode !== "disk") continue;
      const at = this.below(2 * this.#writes.length);
      if ((this.#writes[at]?.dueMs ?? Number.POSITIVE_INFINITY) <= this.nowMs)
        this.#writes.splice(at, 1)[0]!.work();
      for (let hops = 0; hops < 3; hops++) await null;
    }
  }

  /** Some node sends or delivers something, and some time passes. */
  step(): void {
    if (this.#streams.length > 0) this.#stream();
    const node = this.pick(this.nodes);
    if (this.below(2 * this.nodes.length) === 0) this.#pass(this.below(10));
    if (node.ring === null || this.stopped.has(node)) return;
    if (this.nowMs > (this.#tokenLossMs.get(node.ring) ?? this.nowMs))
      this.form([this.nodes.filter(({ ring }) => ring === node.ring)]);
    if (this.below(3) === 0) {
      const message = node.queue.shift();
      if (message !== undefined) node.ring.log.push({ sender: node.nodeId, message });
    } else if (!this.#order.catchUp(node, 1 + this.below(4)))
      for (const program of node.members) this.flush(program, this.below(4) === 0);
    for (const program of node.programs) {
      if (this.isStrict) this.#compare(program);
      if (program.isClosing && program.replica.hasLeft) this.kill(program);
    }
    if (this.isStrict && this.failed.length > 0) throw this.failed[0]!.error;
  }

  #stream(): void {
    const stream = this.pick(this.#streams);
    const { program, rest, queue } = stream;
    const next = program.isMember && queue === program.node.queue ? rest.next() : rest.return?.();
    if (next === undefined || next.done) this.#streams = this.#streams.filter((other) => other !== stream);
    else queue.push({ from: program, event: next.value });
  }

  #pass(ms: number): void {
    const ticks = Math.floor((this.nowMs + ms) / TICK_MS) > Math.floor(this.nowMs / TICK_MS);
    this.nowMs += ms;
    if (!ticks) return;
    for (const program of this.programs.filter(({ node }) => !this.stopped.has(node))) {
      program.replica.tick();
      this.flush(program);
    }
  }

  /** The nodes of each side become a ring of their own; an engine that did not run starts. */
  form(sides: readonly (readonly Node[])[]): void {
    this.install(sides);
    this.report(sides);
  }

  /** Delivers the old rings' last messages and installs the new rings. `report` then notifies the programs. */
  install(sides: readonly (readonly Node[])[]): void {
    for (const nodes of sides)
      this.#order.install(
        nodes.map(({ nodeId }) => nodeId),
        this.pick(nodes).delivered + this.below(5),
      );
  }

  report(sides: readonly (readonly Node[])[]): void {
    for (const nodes of sides) {
      const view = [...new Set(nodes.flatMap((node) => node.view))];
      // An engine may have died since the ring was installed.
      for (const node of nodes.filter(({ ring }) => ring !== null)) {
        node.view = view;
        for (const program of node.members) {
          node.reportMembers(program);
          node.reportRing(program);
        }
      }
    }
  }

  /** Checks that each replica's list is the beginning of the longest. */
  #compare(program: Program): void {
    const state = program.application.items;
    if (state !== program.list) program.compared = 0;
    program.list = state;
    for (; program.compared < state.length; program.compared++) {
      const command = state[program.compared]!;
      const known = this.#list[program.compared];
      if (known === undefined) {
        if (this.#list.includes(command)) throw new Error(`command ${command} is applied twice`);
        this.#list.push(command);
      } else if (known !== command)
        throw new Error(
          `item ${program.compared} is ${command} at node ${program.node.nodeId}, elsewhere ${known}`,
        );
    }
  }
}
