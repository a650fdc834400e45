import { ByteSpan } from "@corosync/codec";
import type { ActivePolicy } from "../src/ring/policy/active-policy.ts";
import type { Situation } from "../src/ring/policy/situation.ts";
import { snapshot } from "../src/ring/policy-calls.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { decodeJoin, type Join } from "../src/wire/join.ts";
import {
  decodeStabilityProbe,
  encodeStabilityProbe,
  isStabilityProbe,
  type Opinion,
  type Opinions,
  type StabilityProbe,
} from "../src/wire/stability-probe.ts";
import { type JoinFields, join } from "./protocol/scripted-packets.ts";
import { CONSENSUS_MS, ScriptedRing, type ScriptedRingOptions, TOKEN_MS } from "./protocol/scripted-ring.ts";
import { opinion } from "./situation.ts";

export const STALL_MS = TOKEN_MS / 2;
export const INTERVAL_MS = STALL_MS / 5;
export const FAILOVER_MS = TOKEN_MS + CONSENSUS_MS;
/** The opinion with which one more of three nodes makes a quarantine. */
export const OPPOSED = { misses: 20, isSuspect: true, accusation: "stalls", isOpposed: true } as const;

/** A member of a synchronized ring, by default node 1 of three, whose scripted peers also exchange stability probes. */
export class ProbedRing extends ScriptedRing {
  readonly #opinions = new Map<number, Opinions>();

  constructor(options: ScriptedRingOptions = {}, members: readonly number[] = [1, 2, 3]) {
    super({ peers: [2, 3], ...options });
    this.start().agree(members).commit().recover().install().forget();
    this.ring.acknowledgeTransition();
  }

  // Inputs

  /** Delivers a join, which by default proposes the present members. */
  joins(from: number, fields: Partial<JoinFields> = {}): this {
    const { members, ringId } = this.ring;
    return this.receive(join({ from, processors: members, ringSequence: ringId.sequence, ...fields }));
  }

  probe(sender: number, fields: Partial<StabilityProbe> = {}, paddedBytes = 0): this {
    const opinions = this.#opinions.get(sender) ?? new Map();
    const probe = { sender, isAnswer: false, sentMs: this.nowMs, opinions, ...fields };
    return this.receive(encodeStabilityProbe(probe, paddedBytes));
  }

  /** A peer announces its opinion of a node, and repeats it from now on. */
  says(sender: number, about: number, fields: Partial<Opinion>): this {
    this.#opinions.set(sender, new Map([[about, opinion(fields)]]));
    return this.probe(sender, { isAnswer: true, sentMs: Number.POSITIVE_INFINITY });
  }

  /** Lets time pass in which these peers answer each probe. `step` runs once in each interval. */
  play(ms: number, answering: readonly number[], step: () => unknown = () => {}): this {
    for (let leftMs = ms; leftMs > 0; leftMs -= INTERVAL_MS) {
      const count = this.sent.length;
      this.pass(Math.min(INTERVAL_MS, leftMs));
      step();
      if (this.#probesSent(false, count).length > 0)
        for (const id of answering) this.probe(id, { isAnswer: true });
    }
    return this;
  }

  /** Plays a ring in which all members receive this node's messages. */
  deliver(ms: number, answering: readonly number[] = [2, 3]): this {
    return this.play(ms, answering, () => {
      this.token().waiting.push("m");
    });
  }

  /** Plays a ring whose token goes round, but in which node 3 receives no messages. */
  stall(ms: number, answering: readonly number[]): this {
    return this.play(ms, answering, () => {
      this.waiting.push("m");
      this.token({ aru: this.ring.safeSeq, aruAddr: 3 });
    });
  }

  // Outputs

  /** What the policy's rules are told about the ring. */
  get situation(): Situation {
    const core = this.ring["core"];
    return (core.policy as ActivePolicy)["state"].situation(snapshot(core));
  }

  /** The probes that node 2 has been sent. */
  get probes() {
    return this.#probesSent(false);
  }

  /** The answers and news that node 2 has been sent. */
  get answers() {
    return this.#probesSent(true);
  }

  opinionOf(nodeId: number): Opinion | undefined {
    return this.probes.at(-1)?.opinions.get(nodeId);
  }

  missesOf(nodeId: number): number {
    return this.opinionOf(nodeId)?.misses ?? 0;
  }

  get lastJoin(): Join | undefined {
    const sent = this.ofType(PacketType.join).at(-1);
    return sent && decodeJoin(new ByteSpan(sent.bytes));
  }

  #probesSent(isAnswer: boolean, skipped = 0): (StabilityProbe & { length: number })[] {
    return this.sent
      .slice(skipped)
      .flatMap(({ to, bytes }) =>
        to === 2 && bytes[TYPE_AT] === PacketType.holdCancel ? new ByteSpan(bytes) : [],
      )
      .filter(isStabilityProbe)
      .map((packet) => ({ ...decodeStabilityProbe(packet), length: packet.length }))
      .filter((probe) => probe.isAnswer === isAnswer);
  }
}
