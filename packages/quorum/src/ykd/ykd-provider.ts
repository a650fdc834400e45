import { ByteSpan, CodecError } from "@corosync/codec";
import type { LogLevel, ServiceHost } from "@corosync/engine";
import type { ConfigurationChange, ProcessGroups, RingId, TotemGroup } from "@corosync/virtual-synchrony";
import {
  ATTEMPT_MESSAGE,
  decodeMessage,
  encodeState,
  MEMBERS_MAX,
  type Session,
  type State,
} from "./ring-messages.ts";

/** The dependencies of the provider, besides the host of the quorum service. */
export interface YkdContext {
  /** The ring, on which the provider joins its own group because it is not a service. */
  readonly ring: ProcessGroups;
  /** Returns the send queue that the services use now, so that no message follows the last barrier in the wrong one. */
  readonly queue: () => "current" | "normal";
  /** Writes under the subsystem `YKD`. */
  readonly log: (level: LogLevel, text: string) => void;
}

type QuorumHost = Pick<ServiceHost, "quorum" | "logRarely">;

/**
 * Starts the quorum provider `corosync_ykd`. A ring is quorate if it has at least half of the members of the last
 * quorate ring (spec services-quorum-cmap-cfg 2.6). The provider is not a service: it has no clients and does not take
 * part in synchronizations.
 * @throws Error when there is a provider already
 */
export function startYkd(host: QuorumHost, context: YkdContext): void {
  host.quorum.provide();
  new YkdProvider(host, context);
}

/** The messages that the provider waits for: all states, then all attempts, then nothing until the next ring. */
type Phase = "states" | "attempts" | "nothing";

/** Stands for the state of a member that has sent something else instead. */
const NO_STATE: State = {
  lastPrimary: { members: [], sessionId: 0 },
  ambiguous: [],
  ambiguousCount: 0,
  sessionId: 0,
};

class YkdProvider {
  readonly #host: QuorumHost;
  readonly #context: YkdContext;
  readonly #group: TotemGroup;
  #own: State;
  #phase: Phase = "nothing";
  #members: readonly number[] = [];
  #ringId: RingId = { representative: 0, sequence: 0 };
  /** The nodes from which any message has arrived in this phase. */
  readonly #heard = new Set<number>();
  readonly #states = new Map<number, State>();
  #cancelSending: () => void = () => undefined;

  constructor(host: QuorumHost, context: YkdContext) {
    const { ring } = context;
    this.#host = host;
    this.#context = context;
    this.#own = { ...NO_STATE, lastPrimary: { members: [ring.nodeId], sessionId: 0 } };
    this.#group = ring.join("ykd", {
      deliver: (nodeId, message) => this.#deliver(nodeId, message),
      configurationChanged: (change) => {
        if (change.kind === "regular") this.#begin(change);
      },
    });
  }

  #begin({ members, ringId }: ConfigurationChange): void {
    this.#cancelSending();
    this.#members = members;
    this.#ringId = ringId;
    this.#heard.clear();
    this.#states.clear();
    this.#host.quorum.report(members, false, ringId);
    if (members.length <= MEMBERS_MAX) {
      this.#phase = "states";
      this.#send(encodeState(this.#own));
    } else {
      this.#phase = "nothing";
      const text = `No primary component: the ring has ${members.length} members, but ykd supports at most ${MEMBERS_MAX}`;
      this.#context.log("error", text);
    }
  }

  #deliver(nodeId: number, message: ByteSpan): void {
    let state: State | null;
    try {
      state = decodeMessage(message);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#host.logRarely(
        "warning",
        `ykd ${nodeId}`,
        `Malformed message from node ${nodeId}: ${error.message}`,
      );
      return;
    }
    if (this.#phase === "nothing" || !this.#members.includes(nodeId)) return;
    // As in C, a message of the other phase counts too, such as an attempt left over from the last ring.
    this.#heard.add(nodeId);
    const complete = this.#heard.size === this.#members.length;
    if (this.#phase === "states" && state !== null) {
      this.#states.set(nodeId, state);
      if (complete) this.#decide();
    } else if (this.#phase === "attempts" && state === null && complete) this.#becomePrimary();
  }

  #decide(): void {
    const members = this.#members;
    this.#heard.clear();
    const sessionId = nextSession(
      members,
      members.map((id) => this.#states.get(id) ?? NO_STATE),
    );
    if (sessionId === null) {
      // C still counts attempts here, so attempts left over from the last ring can make a minority primary.
      this.#phase = "nothing";
      return;
    }
    this.#phase = "attempts";
    const at = Math.min(this.#own.ambiguousCount, MEMBERS_MAX - 1);
    // As in C, the session is stored without its id, so it never outweighs a last primary component.
    const ambiguous = this.#own.ambiguous.toSpliced(at, 1, { members, sessionId: 0 });
    this.#own = { ...this.#own, ambiguous, ambiguousCount: at + 1, sessionId };
    this.#send(ATTEMPT_MESSAGE);
  }

  #becomePrimary(): void {
    const members = this.#members;
    this.#phase = "nothing";
    this.#context.log("notice", "This ring is now the primary component.");
    this.#host.quorum.report(members, true, this.#ringId);
    const { sessionId } = this.#own;
    this.#own = { ...this.#own, lastPrimary: { members, sessionId }, ambiguousCount: 0 };
  }

  /** Multicasts the message after the next token that leaves room for it. A change of ring cancels this. */
  #send(message: Uint8Array): void {
    const span = new ByteSpan(message);
    const { ring, queue } = this.#context;
    this.#cancelSending = ring.afterToken(() => this.#group.multicast(span, undefined, queue()));
  }
}

/**
 * Decides from their states whether the members of a ring may form the primary component. All members, including C
 * nodes, must reach the same answer, so this is C's rule with its weakness: half of the last primary component is
 * enough, and after an even split both halves are quorate.
 *
 * @param states the state of each member, in the members' order
 * @returns the id of the new session, or null if they may not form it
 */
function nextSession(members: readonly number[], states: readonly State[]): number | null {
  let highestId = 0;
  let { lastPrimary } = states[0]!;
  const mustHaveHalf: Session[] = [];
  for (const state of states) {
    highestId = Math.max(highestId, state.sessionId);
    if (state.lastPrimary.sessionId > lastPrimary.sessionId) lastPrimary = state.lastPrimary;
    // Sessions are compared with the latest primary component seen so far in this loop, not the latest overall.
    for (const session of state.ambiguous)
      if (session.sessionId > lastPrimary.sessionId) mustHaveHalf.push(session);
  }
  mustHaveHalf.push(lastPrimary);
  const allowed = mustHaveHalf.every((session) => {
    const there = session.members.filter((id) => members.includes(id));
    return there.length * 2 >= session.members.length;
  });
  return allowed ? (highestId + 1) | 0 : null;
}
