import type { CsError } from "@corosync/engine";
import type { ReplicaEvent, ReplicaHost } from "../../src/protocol/host.ts";
import type { Mode } from "../../src/protocol/log.ts";
import { decodeMessage, encodeMessage, type Message } from "../../src/protocol/messages.ts";
import type { ReadOnlyCause } from "../../src/protocol/read-only-reason.ts";
import { Replica, type ReplicaOptions, TICK_MS } from "../../src/protocol/replica.ts";
import { proposal, Texts } from "./samples.ts";

export const WALL_CLOCK_MS = 1e12;
type Kind = Message["kind"];

export class Member {
  readonly application = new Texts();
  readonly replica: Replica;
  /** All that it has sent, and what of that has not been delivered. */
  sent: Message[] = [];
  waiting: Uint8Array[] = [];
  /** The transfers that it serves, after their first messages. */
  streams: Iterator<Uint8Array>[] = [];
  events: ReplicaEvent<ReadOnlyCause>[] = [];
  readonly errors: CsError[] = [];
  /** Its messages wait, from the first one of this kind on. */
  holds: Kind | "all" | null = null;
  hasSlowDisk = false;
  skewMs = 0;
  readonly host: ReplicaHost;
  readonly options: { -readonly [Key in keyof ReplicaOptions]: ReplicaOptions[Key] };

  constructor(
    readonly group: SteppedGroup,
    readonly nodeId: number,
    readonly pid: number,
    options: Partial<ReplicaOptions>,
  ) {
    let random = 1000 * pid;
    this.host = {
      send: (bytes) => {
        this.sent.push(decodeMessage(bytes)!);
        this.waiting.push(bytes);
      },
      stream: (messages) => {
        const rest = messages[Symbol.iterator]();
        this.host.send(rest.next().value);
        this.streams.push(rest);
      },
      notify: (event) => this.events.push(event),
      failed: (error) => this.errors.push(error),
      monotonicMs: () => group.nowMs,
      wallClockMs: () => WALL_CLOCK_MS + group.nowMs + this.skewMs,
      random: () => (random += 2),
    };
    const defaults = {
      mode: group.mode,
      nodes: [1, 2, 3],
      returnMs: 3000,
      limitBytes: 1000,
      keptBytes: 2 ** 20,
    };
    this.options = { ...defaults, ...options };
    this.replica = new Replica(this.application, this, this.host, this.options);
  }

  get reason(): string | undefined {
    return this.replica.readOnlyReason?.code;
  }

  propose(command: string, isWrite = true) {
    const proposed = proposal(command, isWrite);
    this.replica.propose(proposed);
    return proposed;
  }

  /** Returns the kinds of the messages since the last call. */
  takeKinds(): Kind[] {
    return this.sent.splice(0).map(({ kind }) => kind);
  }

  all<K extends Kind>(kind: K) {
    return this.sent.filter((message): message is Message & { kind: K } => message.kind === kind);
  }

  /** Delivers a message to this member alone. */
  receive({ nodeId, pid }: Member, message: Message): void {
    this.replica.message(nodeId, pid, encodeMessage(message));
  }

  sync(): void {
    const { persistence } = this.replica;
    persistence!.takeRecord();
    persistence!.beginSync();
    persistence!.synced();
  }

  flush(): void {
    const { persistence } = this.replica;
    this.replica.flush(true);
    if (this.hasSlowDisk || !persistence?.hasChanges) return;
    this.sync();
    this.replica.flush(true);
  }
}

/** Real replicas in a group without chance or delay, in which a test can hold back any message. */
export class SteppedGroup {
  members: Member[] = [];
  nowMs = 10_000;
  /** Whether transfers stop after their first message. */
  holdsStreams = false;
  #count = 0;

  constructor(readonly mode: Mode) {}

  start(nodeId: number, options: Partial<ReplicaOptions> = {}): Member {
    const member = new Member(this, nodeId, ++this.#count, options);
    this.join(member);
    return member;
  }

  join(member: Member): void {
    this.#setMembers([...this.members, member]);
    member.replica.configuration("joined", [1, 2, 3]);
  }

  /** The member loses its engine. */
  remove(member: Member): void {
    this.#setMembers(this.members.filter((other) => other !== member));
    member.replica.disconnected();
    member.waiting = [];
  }

  newRing(nodes = [1, 2, 3]): void {
    const ring = `ring ${++this.#count}`;
    for (const { replica } of this.members) replica.configuration(ring, nodes);
  }

  /** Delivers messages, one of each member in turn, until none is left. */
  run(): void {
    for (let rounds = 0; rounds < 500; rounds++) {
      for (const member of this.members) member.flush();
      if (this.members.filter((member) => this.#deliverNext(member)).length === 0) return;
    }
    throw new Error("the members do not come to rest");
  }

  pass(ms: number): void {
    for (let passed = 0; passed < ms; passed += TICK_MS) {
      this.nowMs += TICK_MS;
      for (const { replica } of this.members) replica.tick();
      this.run();
    }
  }

  #deliverNext(sender: Member): boolean {
    while (sender.waiting.length === 0 && sender.streams.length > 0 && !this.holdsStreams) {
      const next = sender.streams[0]!.next();
      if (next.done) sender.streams.shift();
      else sender.host.send(next.value);
    }
    const [bytes] = sender.waiting;
    if (bytes === undefined || sender.holds === "all") return false;
    if (sender.holds !== null && decodeMessage(bytes)!.kind === sender.holds) return false;
    sender.waiting.shift();
    for (const { replica } of this.members) replica.message(sender.nodeId, sender.pid, bytes);
    return true;
  }

  #setMembers(members: Member[]): void {
    this.members = members;
    for (const { replica } of members) replica.membership(members);
  }
}

/** Three members that have created the state. What they have sent and reported so far is forgotten. */
export function threeMembers(mode: Mode = "memory", options: Partial<ReplicaOptions> = {}) {
  const group = new SteppedGroup(mode);
  const [a, b, c] = [1, 2, 3].map((nodeId) => group.start(nodeId, options)) as [Member, Member, Member];
  group.run();
  for (const member of group.members) Object.assign(member, { sent: [], events: [] });
  const write = (...commands: string[]) => {
    for (const command of commands) {
      a.propose(command);
      group.run();
    }
  };
  return { group, a, b, c, write, termId: a.replica.lastTerm!.id };
}
