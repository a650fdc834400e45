import { ByteSpan } from "@corosync/codec";
import type { ConfigurationChange, MembershipReason, Proposal, RingId } from "@corosync/virtual-synchrony";
import type { PacketSource, RingEnvironment, UpperLayer } from "../../src/ring/environment.ts";
import { Ring } from "../../src/ring/ring.ts";
import { GatherReason } from "../../src/ring/ring-core.ts";
import { type TotemSettings, totemConfig } from "../../src/ring/totem-config.ts";
import { TOTEM_BEHAVIOUR, type TotemBehaviour } from "../../src/totem-behaviour.ts";
import type { CommitEntry } from "../../src/wire/commit-token.ts";
import { PacketType, TYPE_AT } from "../../src/wire/header.ts";
import { INITIAL_ARU, PACKET_NAMES, RING_SEQUENCE_STEP } from "../wire-layout.ts";
import { commitToken, join, orfToken, readToken, type TokenFields } from "./scripted-packets.ts";

// The default timeouts of a ring of three.
export const TOKEN_MS = 3650;
export const CONSENSUS_MS = 4380;
export const RETRANSMIT_MS = 869;
export const HOLD_MS = 685;
export const PAUSE_TIMER_MS = TOKEN_MS / 5;
export const TOLERATED_PAUSE_MS = TOKEN_MS / 2;
const MAX_NETWORK_DELAY_MS = 50;
/** The heartbeat timeout when two failures are allowed. */
export const HEARTBEAT_MS = 2 * RETRANSMIT_MS + MAX_NETWORK_DELAY_MS;

/** The token_seq that precedes that of a ring's initial token. */
export const BEFORE_FIRST_TOKEN_SEQ = -1;

export interface Sent {
  /** Node id of a token's receiver. */
  readonly to: number | "all";
  readonly bytes: Uint8Array;
}

export interface ScriptedRingOptions {
  /** The nodes with which stability probes are exchanged. By default there are none. */
  readonly peers?: readonly number[];
  readonly nodeId?: number;
  /** The number of nodes, on which some defaults depend. */
  readonly nodeCount?: number;
  readonly settings?: TotemSettings;
  readonly behaviour?: TotemBehaviour;
  /** Members the transport knows; all if undefined. */
  readonly configured?: readonly number[];
  /** Where packets come from, if not from `waiting`. */
  readonly source?: PacketSource;
  /** By default multicasts are recorded in `sent`, the transport has none of the rest, and a majority is quorate. */
  readonly environment?: Partial<
    Pick<
      RingEnvironment,
      | "checkLinks"
      | "restartLinkTimeouts"
      | "ping"
      | "fragmentBytes"
      | "wouldBeQuorate"
      | "multicast"
      | "quarantineChanged"
    >
  >;
}

/**
 * Our behaviour with the idle rotations and the timers that the specification gives for C. The tests of sections 10.7
 * and 13.6 cover the measured timers and the probes, with peers that answer.
 */
export const WITH_C_NODES: TotemBehaviour = {
  ...TOTEM_BEHAVIOUR,
  awaitInstallation: false,
  holdEarly: false,
  measureRotation: false,
  detectFailures: false,
};

/** One ring whose peers, clock and packets a test plays by hand. */
export class ScriptedRing implements PacketSource {
  readonly ring: Ring;
  readonly nodeId: number;
  nowMs = 1000;
  /** The packets sent, in order. A test may clear the list. */
  readonly sent: Sent[] = [];
  /** Control packets that come back to this node when the test says so. */
  readonly looped: Uint8Array[] = [];
  /** The ring's actions, in order: "persist 5", "commit_token", "mcast", "deliver x", "transitional 1,2". */
  readonly trace: string[] = [];
  readonly changes: ConfigurationChange[] = [];
  /** The ring that the node has last tried to form. */
  proposal: Proposal | null = null;
  /** The reason for the latest change. */
  reason: MembershipReason | null = null;
  readonly logs: string[] = [];
  readonly malformed: string[] = [];
  discarded = 0;
  /** The nodes that the member list lacks. */
  readonly unlisted: number[] = [];
  /** What the upper layer finds wrong with each payload. */
  payloadFault: string | null = null;
  /** Whether the ring sequence cannot be stored, which stops the ring. */
  isDiskBroken = false;
  /** Payloads to be multicast, one per packet. */
  readonly waiting: string[] = [];
  #wakeAtMs = Number.POSITIVE_INFINITY;
  #lastTokenSeq = BEFORE_FIRST_TOKEN_SEQ;
  #lastSeq = 0;
  #members: readonly number[] = [];

  constructor(options: ScriptedRingOptions = {}) {
    const { nodeId = 1, nodeCount = 3, settings = {}, configured, source } = options;
    const { behaviour = WITH_C_NODES } = options;
    this.nodeId = nodeId;
    this.ring = new Ring(
      nodeId,
      totemConfig(nodeCount, settings),
      {
        multicast: ({ bytes, offsets, lengths, count }) => {
          for (let i = 0; i < count; i++)
            this.#record("all", bytes.slice(offsets[i], offsets[i]! + lengths[i]!));
        },
        multicastControl: (packet) => {
          this.#record("all", packet.slice());
          this.looped.push(packet.slice());
        },
        multicastProbe: (packet) => {
          for (const to of options.peers ?? []) this.#record(to, packet);
        },
        isListed: (id) => !this.unlisted.includes(id),
        peers: () => options.peers ?? [],
        sendToken: (to, token, length) => {
          if (configured && !configured.includes(to)) return false;
          this.#record(to, token.slice(0, length));
          return true;
        },
        ...options.environment,
        now: () => this.nowMs,
        wakeAt: (deadlineMs) => {
          this.#wakeAtMs = Math.min(this.#wakeAtMs, deadlineMs);
        },
        persistRingSequence: (sequence) => {
          this.trace.push(`persist ${sequence}`);
          if (this.isDiskBroken) this.ring.stop();
        },
        discardPending: () => {
          this.discarded++;
        },
        random: (limit) => limit - 1,
        log: (level, text) => this.logs.push(`${level} ${text}`),
        malformed: (_, reason) => this.malformed.push(reason),
      },
      this.#upperLayer(source ?? this),
      undefined,
      behaviour,
    );
  }

  #upperLayer(source: PacketSource): UpperLayer {
    return {
      backlogPackets: () => source.backlogPackets(),
      beginVisit: (packets) => source.beginVisit(packets),
      nextPacket: (...target) => source.nextPacket(...target),
      receive: (from, payload) => {
        this.trace.push(`deliver ${Buffer.from(payload.copy()).toString("latin1")} from ${from}`);
        return this.payloadFault;
      },
      ringProposed: (proposal) => {
        this.proposal = proposal;
      },
      configurationChanged: ({ reason, ...change }) => {
        this.changes.push(change);
        this.reason = reason ?? null;
        this.trace.push(`${change.kind} ${change.members.join()}`);
      },
    };
  }

  #record(to: number | "all", bytes: Uint8Array): void {
    this.sent.push({ to, bytes });
    if (bytes[TYPE_AT] === PacketType.orfToken) this.#lastSeq = readToken(bytes).seq;
    const type = bytes[TYPE_AT]!;
    this.trace.push(PACKET_NAMES[type]!);
  }

  // PacketSource

  backlogPackets(): number {
    return this.waiting.length;
  }

  beginVisit(): void {}

  nextPacket(target: Uint8Array, _view: DataView, offset: number): number {
    const text = this.waiting.shift();
    if (text === undefined) return 0;
    target.set(Buffer.from(text, "latin1"), offset);
    return text.length;
  }

  // Inputs

  receive(bytes: Uint8Array): this {
    this.ring.receive(new ByteSpan(bytes), "peer");
    return this;
  }

  /** Loops back this node's control packets, including any that they trigger. */
  loopBack(): this {
    for (let packet = this.looped.shift(); packet; packet = this.looped.shift()) this.receive(packet);
    return this;
  }

  /** Advances the clock and runs the timers that become due. */
  pass(ms: number): this {
    const end = this.nowMs + ms;
    while (this.#wakeAtMs <= end) this.wakeNext();
    this.nowMs = end;
    return this;
  }

  /** When a timer fires next. */
  get nextWakeMs(): number {
    return this.#wakeAtMs;
  }

  wakeNext(): void {
    this.nowMs = Math.max(this.nowMs, this.#wakeAtMs);
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    this.ring.wake();
  }

  /** Delivers the next token. By default it shows that all members have everything that this node sent. */
  token(fields: Partial<TokenFields> = {}): this {
    this.#lastTokenSeq += this.#members.length;
    return this.duplicateToken(fields);
  }

  /** Delivers the last accepted token again. */
  duplicateToken(fields: Partial<TokenFields> = {}): this {
    const seq = this.#lastSeq;
    const tokenSeq = this.#lastTokenSeq;
    return this.receive(orfToken({ ringId: this.ring.ringId, seq, tokenSeq, ...fields }));
  }

  // The steps of forming a ring

  start(storedSequence = 0): this {
    this.ring.start(storedSequence);
    return this;
  }

  /** All of `members` but `failed` agree; the lowest of them then makes the commit token. */
  agree(members: readonly number[], failed: readonly number[] = []): this {
    const peers = members.filter((id) => id !== this.nodeId && !failed.includes(id));
    for (let round = 0; round < 2; round++) {
      for (const id of peers) {
        if (this.ring.state === "operational" || this.ring.state === "gather")
          this.receive(
            join({ from: id, processors: members, failed, ringSequence: this.ring.ringId.sequence }),
          );
      }
    }
    this.loopBack();
    this.#members = members.filter((id) => !failed.includes(id));
    return this;
  }

  /** The commit token comes round for the first time. */
  commit(entry?: (nodeId: number) => Partial<CommitEntry>): this {
    const members = this.#members;
    const index = members.indexOf(this.nodeId);
    if (index > 0) {
      const sequence = this.ring.ringId.sequence + RING_SEQUENCE_STEP;
      const ringId: RingId = { representative: members[0]!, sequence };
      this.receive(commitToken({ ringId, members, memberIndex: index, tokenSeq: index, entry }));
    }
    return this;
  }

  /** The commit token comes round a second time, and a third time if this node is the representative. */
  recover(entry?: (nodeId: number) => Partial<CommitEntry>): this {
    const members = this.#members;
    const index = members.indexOf(this.nodeId);
    const count = members.length;
    this.filledCommitToken(count + index, entry);
    const isRepresentative = index === 0;
    if (isRepresentative) this.filledCommitToken(2 * count, entry);
    this.#lastSeq = 0;
    // The representative sends token_seq 0, and each hop adds 1. `token` adds a whole rotation before it delivers.
    const firstTokenSeq = isRepresentative ? count - 1 : index - 1;
    this.#lastTokenSeq = firstTokenSeq - count;
    return this;
  }

  /** Delivers the commit token of the agreed ring, with the entries of all members. */
  filledCommitToken(tokenSeq: number, entry?: (nodeId: number) => Partial<CommitEntry>): this {
    const [members, { ringId }] = [this.#members, this.ring];
    return this.receive(commitToken({ ringId, members, memberIndex: members.length, tokenSeq, entry }));
  }

  /** Delivers the four tokens that take a ring with nothing to recover from RECOVERY to OPERATIONAL. */
  install(): this {
    this.token({ aru: INITIAL_ARU, aruAddr: this.#members[0]! });
    for (let i = 0; i < 3; i++) this.token();
    return this;
  }

  /** Forgets what has happened so far. */
  forget(): this {
    this.sent.length = 0;
    this.trace.length = 0;
    this.logs.length = 0;
    this.looped.length = 0;
    this.changes.length = 0;
    return this;
  }

  // Outputs

  ofType(type: number): Sent[] {
    return this.sent.filter(({ bytes }) => bytes[TYPE_AT] === type);
  }

  get tokens(): Uint8Array[] {
    return this.ofType(PacketType.orfToken).map(({ bytes }) => bytes);
  }

  get mcasts(): Uint8Array[] {
    return this.ofType(PacketType.mcast).map(({ bytes }) => bytes);
  }

  /** The names of the reasons for which GATHER was entered. */
  get gatherReasons(): string[] {
    return this.logs.flatMap((line) => {
      const match = /Now in GATHER, reason (\d+):/.exec(line);
      return match === null ? [] : [gatherReasonName(Number(match[1]))];
    });
  }
}

export function gatherReasonName(logged: number): string {
  for (const [name, { number }] of Object.entries(GatherReason)) {
    if (number === logged) return name;
  }
  throw new Error(`unknown reason for GATHER: ${logged}`);
}

/** A ring of 1, 2 and 3 in the given state, as node `nodeId`, with its recorded output cleared. */
export function ringIn(
  state: "gather" | "commit" | "recovery" | "operational",
  options: ScriptedRingOptions = {},
): ScriptedRing {
  const ring = new ScriptedRing(options).start(0);
  if (state !== "gather") ring.agree([1, 2, 3]).commit();
  if (state === "recovery" || state === "operational") ring.recover();
  if (state === "operational") ring.install();
  return ring.forget();
}
