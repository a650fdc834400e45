import { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/support";
import { requestHeader } from "../message-header.ts";
import { callerOf, isCallerOn, type Member } from "./caller.ts";
import type { Call, Client, SentCommand } from "./calls.ts";
import { Commit, START_POSITION } from "./commit.ts";
import type { Caller } from "./definition.ts";
import { dropEarlierStates, noteCommand } from "./history.ts";
import { type CommandMessage, type Copy, encodeCommandHeader, MESSAGE, type Message } from "./messages.ts";
import type { Plan } from "./plan.ts";
import { decodeText, eventBytesOf, REQUEST } from "./protocol.ts";
import type { Round } from "./round.ts";
import { SizeWatch } from "./size-watch.ts";
import { SnapshotTurns } from "./snapshot-turns.ts";
import { StateComparison } from "./state-comparison.ts";
import type { Effects, Entry } from "./tasks.ts";
import { namesAllNodes } from "./voters.ts";

/** How long after a write the record is brought up to date, so that the record reveals a journal that has lost its end. */
const RECORD_DELAY_MS = 2000;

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

/** Where a command comes from. `own` is set if a client of this node is waiting for the command's answer. */
interface DeliveredCommand {
  readonly sender: Member;
  readonly number: number;
  readonly own: SentCommand | undefined;
}

export interface ServingListener {
  /** Called when this node has the round's state and its record on disk. */
  recorded(): void;
  /** Called when the entry that starts the round is committed. */
  established(): void;
  /** Called when the members' states have differed, so that another round must begin. */
  differed(): void;
}

/**
 * The phase of a round in which all members have the same state. This class multicasts the commands of local clients,
 * and applies all members' commands in the ring's total order.
 *
 * A node applies each entry when the entry is delivered, and then stores it. The entry's answer and events wait until
 * the entry is committed (commit.ts). If the round ends first, the node must not reveal them, because the service may
 * continue from a copy that lacks the entry. So they are withheld until a later round continues from this state.
 *
 * Example: node 1 receives its own command, and is cut off before it learns whether nodes 2 and 3 have the command.
 * Node 1 applies the command and withholds the answer. If nodes 2 and 3 never received the command and continue without
 * it, node 1 later takes their state and discards the answer.
 */
export class Serving {
  /** True once the entry that starts the round is committed. Only then does this node accept calls. */
  isEstablished = false;
  readonly #commit: Commit;
  readonly #comparison: StateComparison;
  readonly #snapshots: SnapshotTurns;
  readonly #size: SizeWatch;
  #ticker: Ticker;
  /** True if every node of the cluster is a member of this round, so that no node can have a different state. */
  readonly #hasAllNodes: boolean;
  /** The number of entries that have been delivered in this round. */
  #delivered = 0;
  /** The length of the history at the start of the round, or null once all members have stored the round's state. */
  #earlierHistoryLength: number | null;
  #hasEnded = false;
  #cancelRecordTimer: (() => void) | null = null;

  /**
   * @param copy the description of this node's copy, shared with the replica. This class updates it as entries are
   *   applied.
   */
  constructor(
    readonly round: Round,
    readonly copy: Copy,
    readonly plan: Plan,
    readonly listener: ServingListener,
  ) {
    this.#commit = new Commit(round, plan);
    this.#comparison = new StateComparison(round, listener.differed);
    this.#snapshots = new SnapshotTurns(round, this.#commit);
    this.#size = new SizeWatch(round);
    const isLowestMember = copy.members[0] === round.self.nodeId;
    this.#ticker = isLowestMember ? { state: "idle" } : { state: "off" };
    this.#hasAllNodes =
      namesAllNodes(plan.voters) && plan.voters.every(({ nodeId }) => round.members.has(nodeId));
    this.#earlierHistoryLength = copy.history.length;
  }

  start(): void {
    const { epoch, release } = this.copy;
    const view = {
      epochId: epoch.id,
      members: [...this.round.members.values()],
      operations: release.operations,
    };
    this.#apply({ type: "start", view, culprits: this.plan.culprits, nowMs: this.plan.nowMs });
  }

  end(): void {
    this.#hasEnded = true;
    this.#commit.end();
    this.#comparison.end();
    this.#snapshots.end();
    this.#size.end();
    this.#cancelRecordTimer?.();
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
   * Runs the query in a client's request, after all commands that this node has received and after the same client's
   * earlier commands. With `requireQuorum`, every member has received a command before any member acknowledges it.
   */
  runQuery(client: Client, request: ByteSpan): void {
    const call = this.round.calls.add(client, REQUEST.query, request.length);
    const text = decodeText(request.subarray(requestHeader.size));
    if (client.awaited === null) this.#runQuery(call, text);
    else client.awaited.queries.push({ call, text });
  }

  clientLeft({ connection }: Client): void {
    this.#sendCallerLeft(callerOf(this.round.self, connection.id));
  }

  deliver(sender: Member, message: Message): void {
    switch (message.type) {
      case "command":
        this.#applyCommand(sender, message);
        break;
      case "callerLeft":
      case "tick":
        this.#apply(message);
        break;
      case "stored":
        this.noteStored(sender.nodeId, message.position);
        break;
      case "snapshot":
        this.#snapshots.deliver(sender.nodeId, message.isDone);
        break;
      case "compare":
        this.#comparison.compare(message.number);
        break;
      case "digest":
        this.#comparison.receiveDigest(sender.nodeId, message.digest);
        break;
    }
  }

  /** Called when a member has reported that it has the entries up to `position` on disk. */
  noteStored(nodeId: number, position: number): void {
    this.#commit.noteStored(nodeId, position);
    this.#trimHistory();
  }

  #storedHere(position: number): void {
    this.#commit.storedHere(position);
    if (this.#hasEnded) return;
    this.#trimHistory();
    this.#snapshots.check();
    if (position === START_POSITION) return;
    this.#cancelRecordTimer ??= this.round.host.setTimer(RECORD_DELAY_MS, () => {
      this.#cancelRecordTimer = null;
      this.#saveRecord();
    });
  }

  /** Drops the members' earlier states from the history, once no member can return to such a state by a crash. */
  #trimHistory(): void {
    if (this.#earlierHistoryLength === null || this.#commit.stored.size < this.round.members.size) return;
    const { history, members } = this.copy;
    history.unshift(...dropEarlierStates(history.splice(0, this.#earlierHistoryLength), members));
    this.#earlierHistoryLength = null;
  }

  /** Stores the entry that starts the round. The entry counts as stored only together with the record. */
  #storeStart(entry: Entry): void {
    const { replica } = this.round;
    replica.store(entry, this.copy, () => undefined);
    this.#saveRecord();
    replica.journal.afterWrites(() => {
      this.listener.recorded();
      this.#storedHere(START_POSITION);
    });
  }

  /**
   * Once the start is committed, a majority of each nodelist has stored the round. The former lists are then obsolete,
   * and the cluster id is final.
   */
  #saveRecord(isCommitted = this.isEstablished): void {
    const { epoch, applied, release, clusterId } = this.copy;
    const { voters, formerVoters, isIdRecorded } = this.plan;
    const lists = isCommitted && namesAllNodes(voters) ? [voters] : [voters, ...formerVoters];
    const voterLists = lists.filter(namesAllNodes);
    this.round.replica.saveRecord({
      epoch,
      applied,
      release,
      voterLists,
      ...((isCommitted || isIdRecorded) && { clusterId }),
    });
  }

  #establish(): void {
    const { formerVoters, isIdRecorded } = this.plan;
    if (this.#hasEnded) return;
    if (formerVoters.length > 0 || (!isIdRecorded && this.copy.clusterId !== undefined))
      this.#saveRecord(true);
    this.#concludeEarlierCalls();
    this.isEstablished = true;
    this.listener.established();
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

  #applyCommand(sender: Member, { number, nowMs, connection, text }: CommandMessage): void {
    const { self, calls } = this.round;
    const own = sender.nodeId === self.nodeId ? calls.commands.get(number) : undefined;
    const caller = callerOf(sender, connection);
    this.#apply(
      { type: "command", text, caller, nowMs, needsReply: own !== undefined },
      { sender, number, own },
    );
    if (own === undefined) return;
    const { client } = own.call;
    if (client.awaited === own) client.awaited = null;
    for (const query of own.queries) this.#runQuery(query.call, query.text);
  }

  #noteLastCommand({ nodeId, incarnation }: Member, number: number): void {
    const { lastCommands } = this.copy;
    const last = { nodeId, incarnation, number };
    const index = lastCommands.findIndex((command) => command.nodeId === nodeId);
    if (index === -1) lastCommands.push(last);
    else lastCommands[index] = last;
  }

  #runQuery(call: Call, text: string): void {
    this.#comparison.stateUsed();
    this.round.tasks.run({ type: "query", text }, (effects) =>
      this.#commit.after(this.copy.applied, () => this.#output(effects, call)),
    );
  }

  #apply(entry: Entry, command?: DeliveredCommand): void {
    const { replica, tasks, calls, outline } = this.round;
    if (replica.copy !== this.copy)
      invariantViolated(`an entry of epoch ${this.copy.epoch.id} is applied to another copy of the state`);
    const position = ++this.#delivered;
    const own = command?.own;
    this.#commit.received(position);
    this.#comparison.stateUsed();
    this.#size.stateChanged();
    replica.observeTime(entry.nowMs);
    const isUnwatched = command !== undefined && own === undefined && !this.#watchesAllCommands();
    const applied = (effects: Effects) => {
      // There were no subscribers when this command was delivered. A client that has subscribed since must not get its
      // events.
      if (isUnwatched) delete effects.events;
      this.#describeApplied(entry, position, effects);
      if (command !== undefined) this.#noteLastCommand(command.sender, command.number);
      if (entry.type === "tick" && this.#ticker.state === "sent") this.#ticker = { state: "idle" };
      if (effects.nextTimerMs !== undefined) this.#tickAt(effects.nextTimerMs);
      if (effects.callers !== undefined) this.#reportClosedClients(effects.callers);
      // The other members may have committed the entry already, so queue its write before anything that follows it.
      if (entry.type !== "start") replica.store(entry, this.copy, () => this.#storedHere(position));
      else {
        this.#storeStart(entry);
        this.#commit.after(position, () => this.#establish());
      }
      if (own !== undefined || effects.events || effects.lostEvent || effects.mistakes)
        this.#commit.after(
          position,
          () => {
            if (own !== undefined) calls.commands.delete(own.number);
            this.#output(effects, own?.call);
          },
          effects.events?.reduce((sum, text) => sum + eventBytesOf(text), 0),
        );
    };
    // With `requireQuorum`, the caller is waiting for this node's disk too.
    tasks.run(entry, applied, isUnwatched && !outline.requireQuorum);
  }

  /** Updates the description of the copy after an entry has been applied. */
  #describeApplied(entry: Entry, position: number, effects: Effects): void {
    const { copy } = this;
    copy.applied = position;
    copy.timeMs = Math.max(copy.timeMs, entry.nowMs);
    if (entry.type === "command") {
      copy.isRestored = false;
      copy.isOutdated = false;
    }
    if (effects.hasRunMembersChanged) copy.hasTimers = true;
    if (entry.type === "command" || this.#countsAsCommand(effects))
      noteCommand(copy.history, copy.epoch.id, copy.members);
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

  #output(effects: Effects, call: Call | undefined): void {
    const { calls, subscribers, status } = this.round;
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
