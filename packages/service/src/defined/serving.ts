import { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/support";
import { requestHeader } from "../message-header.ts";
import { callerOf, isCallerOn, type Member } from "./caller.ts";
import type { Call, Client, SentCommand } from "./calls.ts";
import type { Caller } from "./definition.ts";
import { dropEarlierStates, noteCommand } from "./history.ts";
import { type CommandMessage, type Copy, encodeCommandHeader, MESSAGE, type Message } from "./messages.ts";
import type { Plan } from "./plan.ts";
import { decodeText, REQUEST } from "./protocol.ts";
import type { Round } from "./round.ts";
import { StateComparison } from "./state-comparison.ts";
import type { Effects, Entry } from "./tasks.ts";
import { namesAllNodes } from "./voters.ts";

/**
 * A reusable span that is pointed at the text of each outgoing command, so that sending a command allocates no span.
 */
const payload = new ByteSpan(new Uint8Array(0));

/**
 * The state of the mechanism that fires the service's timers. Only the member with the lowest node id watches the
 * timers. When a timer is due, that member multicasts a `tick`, which advances the agreed time on all members.
 */
type Ticker =
  /** Another member is watching the timers, or the round has ended. */
  | { readonly state: "off" }
  /** This node is responsible for the timers, but is not waiting for any. */
  | { readonly state: "idle" }
  | { readonly state: "armed"; readonly atMs: number; cancel(): void }
  /** A `tick` has been multicast, and has not been applied yet. */
  | { readonly state: "sent" };

/**
 * The phase of a round in which all members have the same state. This class multicasts the commands of local clients,
 * and applies all members' commands in the ring's total order.
 *
 * With `requireQuorum`, an entry normally waits until it is safe, that is, until all members have it. When a ring ends,
 * this node may have received an entry without knowing whether it is safe. The node must apply the entry, because
 * another member may have found it safe and acknowledged it. But the node must not reveal the result, because the
 * service may continue from a copy that lacks the entry. So the entry's answer and events are withheld until a later
 * round continues from this state. With or without `requireQuorum`, everything that follows an interrupted entry is
 * withheld too, because the members' states may differ from there on.
 *
 * Example: node 1 receives its own command, and is cut off before it learns whether nodes 2 and 3 have the command.
 * Node 1 applies the command and withholds the answer. If nodes 2 and 3 never received the command and continue without
 * it, node 1 later takes their state and discards the answer.
 */
export class Serving {
  readonly #comparison: StateComparison;
  #ticker: Ticker;
  /** True if every node of the cluster is a member of this round, so that no node can have a different state. */
  #hasAllNodes = false;

  /**
   * @param copy the description of this node's copy, shared with the replica. This class updates it as entries are
   *   applied.
   */
  constructor(
    readonly round: Round,
    readonly copy: Copy,
    beginNextRound: () => void,
  ) {
    this.#comparison = new StateComparison(round, beginNextRound);
    const isLowestMember = copy.members[0] === round.self.nodeId;
    this.#ticker = isLowestMember ? { state: "idle" } : { state: "off" };
  }

  start({ nowMs, voters }: Plan, isSafe: boolean): void {
    const { epoch, release } = this.copy;
    this.#hasAllNodes = namesAllNodes(voters) && voters.every(({ nodeId }) => this.round.members.has(nodeId));
    this.copy.history = dropEarlierStates(this.copy.history, this.copy.members);
    if (isSafe) this.#concludeEarlierCalls();
    const view = {
      epochId: epoch.id,
      members: [...this.round.members.values()],
      operations: release.operations,
    };
    this.#apply({ type: "start", view, nowMs }, isSafe);
  }

  end(): void {
    this.#comparison.end();
    if (this.#ticker.state === "armed") this.#ticker.cancel();
    this.#ticker = { state: "off" };
  }

  /**
   * Multicasts the command in a client's request. Returns false, and sends nothing, if the ring's send queue is full.
   */
  sendCommand(client: Client, request: ByteSpan): boolean {
    const { calls, replica, host, tag } = this.round;
    const header = encodeCommandHeader(tag, {
      number: calls.nextCommandNumber,
      nowMs: replica.nowMs,
      connection: client.connection.id,
    });
    payload.pointAt(
      request.bytes,
      request.view,
      request.offset + requestHeader.size,
      request.length - requestHeader.size,
    );
    const isSent = host.multicast(MESSAGE.command, header, payload);
    if (!isSent) return false;
    calls.addCommand(client, request.length);
    return true;
  }

  /**
   * Registers the query in a client's request, without running it yet.
   *
   * @returns a function that runs the query after the same client's earlier commands. Its argument says whether the
   *   last entry before the query was safe.
   */
  acceptQuery(client: Client, request: ByteSpan): (isSafe: boolean) => void {
    const call = this.round.calls.add(client, REQUEST.query, request.length);
    const text = decodeText(request.subarray(requestHeader.size));
    const { awaited } = client;
    return (isSafe) => {
      if (awaited === null || awaited.isOrdered) this.#runQuery(call, text, isSafe);
      else awaited.queries.push({ call, text });
    };
  }

  clientLeft({ connection }: Client): void {
    this.#sendCallerLeft(callerOf(this.round.self, connection.id));
  }

  deliver(sender: Member, message: Message, isSafe: boolean): void {
    switch (message.type) {
      case "command":
        this.#applyCommand(sender, message, isSafe);
        break;
      case "callerLeft":
      case "tick":
        this.#apply(message, isSafe);
        break;
      case "compare":
        this.#comparison.compare(message.number);
        break;
      case "digest":
        this.#comparison.receiveDigest(sender.nodeId, message.digest);
        break;
    }
  }

  /**
   * Ends the calls that were still open when the previous round ended. The state that the members have agreed on shows
   * which of those commands may have been applied.
   */
  #concludeEarlierCalls(): void {
    const { replica, calls, self, outline } = this.round;
    replica.releaseWithheld();
    const last = this.copy.lastCommands.find(({ nodeId }) => nodeId === self.nodeId);
    const lastAppliedNumber = last?.incarnation === self.incarnation ? last.number : null;
    const mayBeApplied = ({ number, isOrdered }: SentCommand): boolean => {
      if (outline.requireQuorum) return lastAppliedNumber !== null && number <= lastAppliedNumber;
      // Without `requireQuorum`, a command that is missing from this state may have been applied in another partition.
      return isOrdered;
    };
    calls.abandon(mayBeApplied, "The membership changed before this node had the result.");
  }

  #applyCommand(sender: Member, { number, nowMs, connection, text }: CommandMessage, isSafe: boolean): void {
    const { self, calls } = this.round;
    this.#noteLastCommand(sender, number);

    const own = sender.nodeId === self.nodeId ? calls.commands.get(number) : undefined;
    const caller = callerOf(sender, connection);
    this.#apply({ type: "command", text, caller, nowMs, needsReply: own !== undefined }, isSafe, own);
    if (own === undefined) return;
    const { client } = own.call;
    if (client.awaited === own) client.awaited = null;
    for (const query of own.queries) this.#runQuery(query.call, query.text, isSafe);
  }

  #noteLastCommand({ nodeId, incarnation }: Member, number: number): void {
    const { lastCommands } = this.copy;
    const last = { nodeId, incarnation, number };
    const index = lastCommands.findIndex((command) => command.nodeId === nodeId);
    if (index === -1) lastCommands.push(last);
    else lastCommands[index] = last;
  }

  #runQuery(call: Call, text: string, isSafe: boolean): void {
    const { replica } = this.round;
    this.#comparison.stateUsed();
    replica.run({ type: "query", text }, (effects) => this.#output(effects, this.#isFinal(isSafe), call));
  }

  #apply(entry: Entry, isSafe: boolean, own?: SentCommand): void {
    const { replica, calls } = this.round;
    if (replica.copy !== this.copy)
      invariantViolated(`an entry of epoch ${this.copy.epoch.id} is applied to another copy of the state`);
    const position = ++this.copy.applied;
    this.#comparison.stateUsed();
    replica.observeTime(entry.nowMs);
    const canWait = entry.type === "command" && isSafe && own === undefined && !this.#watchesAllCommands();
    const applied = (effects: Effects) => {
      // There were no subscribers when this command was delivered. A client that has subscribed since must not get its
      // events.
      if (canWait) delete effects.events;
      if (entry.type === "command") this.copy.isRestored = false;
      if (effects.hasRunMembersChanged) this.copy.hasTimers = true;
      if (entry.type === "command" || this.#countsAsCommand(effects))
        noteCommand(this.copy.history, this.copy.epoch.id, this.copy.members);
      if (effects.interrupted !== undefined) this.#interrupted(position, effects.interrupted, own);
      if (this.copy.interruption === null) replica.completedEntries = position;
      const isFinal = this.#isFinal(isSafe);
      if (own !== undefined && isFinal) calls.commands.delete(own.number);
      if (entry.type === "tick" && this.#ticker.state === "sent") this.#ticker = { state: "idle" };
      if (effects.nextTimerMs !== undefined) this.#tickAt(effects.nextTimerMs);
      if (effects.callers !== undefined) this.#reportClosedClients(effects.callers);
      this.#output(effects, isFinal, own?.call);
    };
    replica.run(entry, applied, canWait);
  }

  /**
   * Returns true if an entry that is not a client's command must still be counted as a command in the copy's history,
   * because it ran a timer or callback. history.ts explains the rules.
   */
  #countsAsCommand({ hasRunCallback, hasRunMembersChanged }: Effects): boolean {
    if (this.copy.isRestored) return false;
    if (hasRunCallback) return true;
    return hasRunMembersChanged === true && (this.copy.history.length > 0 || this.#hasAllNodes);
  }

  /**
   * Returns true if this node needs the effects of other nodes' commands without delay. It does if it has subscribers
   * for their events, or if it watches the timers that those commands may set.
   */
  #watchesAllCommands(): boolean {
    return !this.round.subscribers.isEmpty || (this.copy.hasTimers && this.#ticker.state !== "off");
  }

  /**
   * Returns true if the answer and events of the task that has just finished may be sent. They must be valid for every
   * state from which the service may continue.
   */
  #isFinal(isSafe: boolean): boolean {
    return isSafe && this.copy.interruption === null;
  }

  /**
   * Called when the entry at `position` was interrupted by `command_timeout`. Marks this node's copy as possibly
   * different from all others, and requests a new round, which chooses one copy for all members.
   */
  #interrupted(position: number, cause: string, own: SentCommand | undefined): void {
    const { self, calls, status, send } = this.round;
    const text = `${cause} The changes that the function had already made may remain in the state.`;
    status.reportIncident("interruption", `${text} Correct the service, or raise command_timeout.`);
    if (own !== undefined) calls.answer(own.call, { kind: "outcomeUnknown", text });
    if (this.copy.interruption !== null) return;
    this.copy.interruption = { at: position, nodeId: self.nodeId };
    send({ type: "nextRound" });
  }

  #output(effects: Effects, isFinal: boolean, call: Call | undefined): void {
    const { replica, calls, subscribers, status } = this.round;
    if (!isFinal) {
      replica.withhold(() => this.#output(effects, true, call));
      return;
    }
    if (effects.events !== undefined) subscribers.emit(effects.events);
    if (effects.lostEvent !== undefined) subscribers.lose(effects.lostEvent);
    for (const mistake of effects.mistakes ?? []) status.logRarely(mistake);
    if (call !== undefined && effects.reply !== undefined) calls.answer(call, effects.reply);
  }

  /**
   * Multicasts `callerLeft` for each of `callers` that belongs to this node but is no longer connected. Such a client
   * disconnected while the service was not serving, or its `callerLeft` message was lost when a round ended.
   */
  #reportClosedClients(callers: readonly Caller[]): void {
    const { self, calls } = this.round;
    const connected = new Set([...calls.clients.keys()].map(({ id }) => callerOf(self, id)));
    for (const caller of callers)
      if (isCallerOn(caller, self) && !connected.has(caller)) this.#sendCallerLeft(caller);
  }

  #sendCallerLeft(caller: Caller): void {
    this.round.send({ type: "callerLeft", caller, nowMs: this.round.replica.nowMs });
  }

  /**
   * Schedules a `tick` for the agreed time `atMs`, unless an earlier tick is scheduled or another member watches the
   * timers. An unnecessary tick, for a timer that has been cancelled, does no harm.
   */
  #tickAt(atMs: number): void {
    const { host, replica, send } = this.round;
    const ticker = this.#ticker;
    this.copy.hasTimers = true;
    if (ticker.state === "off" || ticker.state === "sent") return;
    if (ticker.state === "armed") {
      if (ticker.atMs <= atMs) return;
      ticker.cancel();
    }
    const cancel = host.setTimer(Math.max(0, atMs - replica.nowMs), () => {
      this.#ticker = { state: "sent" };
      send({ type: "tick", nowMs: replica.nowMs });
    });
    this.#ticker = { state: "armed", atMs, cancel };
  }
}
