import type { ByteSpan } from "@corosync/codec";
import type { DetailedServiceStatus, ServiceHost, SyncStart } from "@corosync/engine";
import { Outbox, requestHeader } from "@corosync/engine";
import { votersOf } from "@corosync/engine/internal";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import { invariantViolated } from "@corosync/support";
import { Administration } from "../admin/administration.ts";
import { BackOff } from "../back-off.ts";
import type { ServiceOutline } from "../definition/definition.ts";
import { LocalFiles } from "../journal/local-files.ts";
import { LocalReplica } from "../journal/local-replica.ts";
import { decide, type Plan } from "../plan/plan.ts";
import type { Announced, RoundFacts } from "../plan/round-facts.ts";
import { NO_QUORUM } from "../plan/round-facts.ts";
import type { Runner, RunnerListener } from "../process/runner.ts";
import { TaskQueue } from "../process/task-queue.ts";
import type { Suspect } from "../process/tasks.ts";
import { ADMIN_REQUEST } from "../protocol/admin-requests.ts";
import {
  decodeDatagram,
  decodeMessage,
  encodeDatagram,
  encodeMessage,
  type Message,
  type ProtocolMessage,
} from "../protocol/messages.ts";
import { decodeText, MAX_BYTES, parseRequest, REQUEST, type Request } from "../protocol/requests.ts";
import type { Round, ServiceParts } from "../protocol/round.ts";
import { announcementOf, type Conditions } from "../rounds/announcement.ts";
import { Culprits } from "../rounds/culprits.ts";
import { low32Bits, RingView } from "../rounds/ring-view.ts";
import { StateExchange } from "../rounds/state-exchange.ts";
import { Calls, refusalOf, SUCCESS } from "../serving/calls.ts";
import { Serving } from "../serving/serving.ts";
import { Subscribers } from "../serving/subscribers.ts";
import { type Availability, ServiceStatus } from "../status/service-status.ts";
import { detailedStatus } from "./detailed-status.ts";
import { availabilityIn, isAbsent, type Phase } from "./phase.ts";

/** A placeholder ring sequence number, lower than that of any real ring. */
const BEFORE_FIRST_RING = 0;
/** The size that a call adds to the memory limit if the call is answered at once. Its request is not kept. */
const NO_BYTES_HELD = 0;
const SHUTTING_DOWN = "The node is shutting down.";
/** How long a stopping node waits for the answers of its open calls. */
const OPEN_CALLS_TIMEOUT_MS = 5000;
/** How long a stop may take in total. `prepareStop` has 20 s. */
const STOP_TIMEOUT_MS = 15_000;

/**
 * Runs the protocol of one defined service on this node.
 *
 * The service cannot simply apply commands as they arrive, because nodes join without a state, processes die, and
 * partitions reconnect. So its life is divided into rounds, each with a fixed set of members. In a round the members
 * announce their copies, decide on a state (plan.ts), transfer that state (state-exchange.ts), and serve (serving.ts).
 * This class tracks the current phase, and passes client requests and ring messages to the code for that phase. A round
 * begins only at the end of a synchronization or at the delivery of a message, so all members begin it at the same
 * point of the total order.
 *
 * Example: nodes 1, 2 and 3 are serving when the service's process on node 3 dies. Node 3 multicasts `withdrawal`, and
 * on its delivery nodes 1 and 2 begin a round without node 3. After 250 ms node 3 starts a new process, loads
 * its journal, and multicasts `rejoin`. All three nodes begin another round, in which node 3 receives the newer state.
 * The ring itself never changes.
 */
export class ServiceMember {
  readonly #parts: ServiceParts;
  readonly #outbox: Outbox;
  readonly #runner: Runner;
  readonly #backOff: BackOff;
  readonly #files: LocalFiles;
  readonly #culprits: Culprits;
  readonly #admin: Administration;
  #ring = new RingView(BEFORE_FIRST_RING, []);
  #phase: Phase = { name: "betweenRings" };
  /** The result of `#conditions` in this node's last announcement, as JSON. */
  #announcedConditions: string | null = null;
  /** Ends the wait in `leave`. Null unless the node is shutting down. */
  #stopped: (() => void) | null = null;
  /** True if this node has withdrawn from the rounds to let its state machine catch up. */
  #isBehind = false;
  #cancelBacklogTimer: (() => void) | null = null;
  /** The last round for which this node has prepared its announcement. */
  #announcedRound: Round | null = null;
  #cancelAnnouncementTimer: (() => void) | null = null;

  constructor(outline: ServiceOutline, runner: Runner, host: ServiceHost) {
    const status = new ServiceStatus(outline, host);
    const tasks = new TaskQueue(host, runner, () => this.#backlogChanged());
    const replica = new LocalReplica(host, tasks, status, (cause) => this.#diskBlocked(cause));
    // Postponed requests are retried after each token. Registering this empty callback makes an idle ring pass the
    // token.
    const calls = new Calls(() => host.afterToken(() => true));
    const self = { nodeId: host.nodeId, incarnation: low32Bits(host.random()) };
    const subscribers = new Subscribers(status, (bytes) => tasks.addBacklog(bytes));
    this.#parts = { outline, host, self, tasks, replica, calls, subscribers, status };
    this.#outbox = new Outbox(host);
    this.#runner = runner;
    this.#backOff = new BackOff(host);
    this.#files = new LocalFiles(this.#parts);
    this.#culprits = new Culprits(host, () => "round" in this.#phase && this.#send({ type: "nextRound" }));
    this.#admin = new Administration(this.#parts, {
      phase: () => this.#phase,
      availability: () => this.#availability(),
      force: () => this.force(),
    });
    if (this.#files.hasCopy) this.#phase = { name: "restarting", reason: "This node is reading its files." };
    this.#publish();
    const listener: RunnerListener = {
      completed: (results) => {
        tasks.completed(results);
        replica.journal.flush();
      },
      uncaught: (text) => status.logRarely(`Service ${outline.name} threw an uncaught error: ${text}`),
      stalled: () => this.#fallBehind(),
      failed: (reason, suspect) => this.#fail(reason, suspect),
      restarted: () => {
        tasks.machineRestarted();
        this.#restore();
      },
    };
    runner.start(listener, host);
    this.#restore();
  }

  /**
   * Prepares a clean stop: finishes the open calls, leaves the rounds, and takes a snapshot. Acknowledged commands are
   * on disk in any case, so no step is needed for safety, and each step has a time limit. The snapshot spares the next
   * start, which may run other code, from replaying the journal.
   */
  leave(): Promise<void> {
    const { host, calls } = this.#parts;
    return new Promise((resolve) => {
      const cancelCallsTimer = host.setTimer(OPEN_CALLS_TIMEOUT_MS, () => this.#finishLeaving());
      const cancelStopTimer = host.setTimer(STOP_TIMEOUT_MS, resolve);
      this.#stopped = () => {
        cancelCallsTimer();
        cancelStopTimer();
        resolve();
      };
      this.#publish();
      calls.whenFinished(() => host.setTimer(0, () => this.#finishLeaving()));
    });
  }

  #finishLeaving(): void {
    if (this.#phase.name === "left") return;
    this.#send({ type: "withdrawal" });
    this.#enter({ name: "left" });
    // The ring may still deliver the commands that this node has sent, so their outcome is unknown.
    this.#parts.calls.abandon(() => true, SHUTTING_DOWN);
    this.#files.saveAtStop(() => this.#stopped?.());
  }

  stop(): void {
    // Set the phase without publishing it, because the node is about to exit.
    this.#endPhase();
    this.#phase = { name: "left" };
    this.#parts.replica.loseMachine();
    this.#parts.replica.journal.close();
    this.#stopped?.();
  }

  // The ring

  /**
   * Called at a configuration change, which ends the current ring. Later messages of the old ring may follow a gap in
   * the total order. They are not applied, so that every copy reflects a prefix of that order.
   */
  ringEnded(): void {
    this.#ring.stage = "ended";
    if (!isAbsent(this.#phase)) this.#enter({ name: "betweenRings" });
  }

  ringFormed({ ringId, members }: SyncStart): void {
    this.#ring = new RingView(ringId.sequence, members);
  }

  /**
   * Multicasts this node's introduction, a short message that is all that the service sends during the ring's
   * synchronization. Returns false if the send queue is full.
   */
  sendIntroduction(): boolean {
    const { outline, self, host } = this.#parts;
    const { fn, bytes } = encodeMessage(this.#ring.tag, {
      type: "hello",
      name: outline.name,
      requireQuorum: outline.requireQuorum,
      incarnation: self.incarnation,
      hasStopped: this.#isBehind || isAbsent(this.#phase),
    });
    return host.multicast(fn, bytes);
  }

  noteOtherFormat(nodeId: number, reason: string): void {
    this.#ring.noteOtherFormat(nodeId, reason);
  }

  synchronized(): void {
    this.#ring.stage = "running";
    this.#outbox.flush();
    const conflicts = [...this.#ring.conflicts];
    this.#parts.status.setProblem("conflict", conflicts.length > 0 ? conflicts.join(" ") : null);
    this.#membersChanged();
  }

  receive(nodeId: number, fn: number, bytes: ByteSpan): void {
    const { outline, status } = this.#parts;
    const decoded = decodeMessage(fn, bytes);
    if (decoded === null) {
      status.logRarely(`Service ${outline.name} ignored a malformed message from node ${nodeId}.`);
      return;
    }
    if (decoded.ring !== this.#ring.tag.ring) return;
    const { round, message } = decoded;
    if (message.type === "hello") this.#ring.noteIntroduction(nodeId, message, outline);
    else this.#deliver(nodeId, round, message);
  }

  receiveDatagram(nodeId: number, bytes: Uint8Array): void {
    const datagram = decodeDatagram(bytes);
    const phase = this.#phase;
    if (datagram === null || !("round" in phase)) return;
    const { tag, members, host } = phase.round;
    const sender = members.get(nodeId);
    if (datagram.ring !== tag.ring || datagram.round !== tag.round || sender === undefined) return;
    if (datagram.type === "question" && datagram.incarnation === sender.incarnation)
      host.sendDatagram(nodeId, encodeDatagram({ ...datagram, type: "answer" }));
    else if (phase.name === "serving") phase.serving.receiveDatagram(sender, datagram);
  }

  #deliver(nodeId: number, round: number, message: Message): void {
    const { peers, members, congested, tag, stage } = this.#ring;
    const phase = this.#phase;
    const isOwn = nodeId === this.#parts.self.nodeId;
    if (message.type === "command" && isOwn && round === tag.round) {
      const own = this.#parts.calls.commands.get(message.number);
      if (own !== undefined) own.isOrdered = true;
    }
    const sender = peers.get(nodeId);
    if (sender === undefined || stage !== "running") return;
    this.#ring.position++;

    if (message.type === "rejoin") {
      members.set(nodeId, sender);
      this.#membersChanged();
      return;
    }
    if (!members.has(nodeId)) return;
    if (message.type === "withdrawal") {
      members.delete(nodeId);
      congested.delete(nodeId);
      // Cancel a forced start. The departing member may take a copy with it, and the administrator has not accepted the
      // loss of that copy.
      this.#ring.isForced = false;
      this.#membersChanged();
    } else if (message.type === "backlog") {
      if (message.isFull) congested.add(nodeId);
      else congested.delete(nodeId);
    } else if (round === tag.round && "round" in phase) {
      if (message.type === "nextRound") this.#beginRound();
      else if ("exchange" in phase) {
        if (message.type === "piece") phase.exchange.receivePiece(nodeId, message);
        else if (message.type === "failure") phase.exchange.receiveFailure(message.reason);
        else if (phase.name === "serving") phase.serving.deliver(sender, message);
        else phase.exchange.hold(sender, message);
      } else if (phase.name === "announcing" && message.type === "announcement") {
        phase.heard.set(nodeId, { ...message, nodeId });
        if (phase.heard.size === members.size) this.#decide(phase.round, [...phase.heard.values()]);
        else if (2 * phase.heard.size > members.size) this.#watchAnnouncement(phase.round);
      }
    }
  }

  #send(message: ProtocolMessage): void {
    const { fn, bytes } = encodeMessage(this.#ring.tag, message);
    this.#outbox.post(fn, () => bytes.subarray());
  }

  #backlogChanged(): void {
    this.#reportBacklog();
    this.#cancelBacklogTimer?.();
    if (this.#parts.tasks.isBacklogFull) this.#watchBacklog();
  }

  /**
   * Starts a timer that withdraws this node if its backlog stays full for `command_timeout`. The node withdraws only if
   * fewer than half of the members have a full backlog. Otherwise the whole service is overloaded, and the callers have
   * to wait instead.
   */
  #watchBacklog(): void {
    this.#cancelBacklogTimer = this.#parts.host.setTimer(this.#runner.commandTimeoutMs, () => {
      if (2 * this.#ring.congested.size < this.#ring.members.size) this.#fallBehind();
      this.#watchBacklog();
    });
  }

  /**
   * Called when most members have sent their announcements. Withdraws this node if its own announcement is not ready
   * within `command_timeout`. Otherwise a slow process would make all members wait for its whole queue, even though no
   * single result is overdue.
   */
  #watchAnnouncement(round: Round): void {
    if (this.#announcedRound === round) return;
    this.#cancelAnnouncementTimer ??= round.host.setTimer(this.#runner.commandTimeoutMs, () => {
      if (this.#announcedRound !== round) this.#fallBehind();
    });
  }

  #reportBacklog(): void {
    this.#send({ type: "backlog", isFull: this.#parts.tasks.isBacklogFull });
  }

  // Rounds

  /**
   * Requests a new round if the quorum status, the nodelist or the administrator's force flag differs from what this
   * node last announced.
   */
  conditionsChanged(): void {
    // Publish the status in every phase, because a node that cannot form a ring loses quorum between rounds.
    this.#publish();
    if (!("round" in this.#phase)) return;
    const conditions = JSON.stringify(this.#conditions());
    if (conditions === this.#announcedConditions) return;
    this.#announcedConditions = conditions;
    this.#send({ type: "nextRound" });
  }

  /**
   * Forces a service that is waiting for absent nodes to continue without them, at an administrator's request. The
   * request holds until the ring changes or a member withdraws.
   */
  force(): void {
    const { host, status } = this.#parts;
    if (this.#phase.name !== "waiting" || !host.quorum.quorate) {
      status.log(
        "warning",
        "The administrator's request to continue is ignored, because the service is not waiting in a quorate ring.",
      );
      return;
    }
    this.#ring.isForced = true;
    this.conditionsChanged();
  }

  #conditions(): Conditions {
    const { host, outline } = this.#parts;
    const { quorate, hasProvider } = host.quorum;
    // Without a quorum provider every ring counts as quorate, which must not influence the order of the parts in
    // `merge`.
    const isQuorate = quorate && (hasProvider || outline.requireQuorum);
    const isForced = this.#ring.isForced || this.#admin.restoration?.isForcing(this.#phase) === true;
    return { isQuorate, voters: votersOf(host.map, this.#ring.nodeIds), isForced };
  }

  /**
   * Called when the set of members has changed. Begins a round if this node is a member. A node that is not a member
   * enters the phase `rejoining`. Does nothing while the node is withdrawn, is restarting its process, or has left.
   */
  #membersChanged(): void {
    const { self, tasks } = this.#parts;
    if (this.#phase.name === "withdrawn" || isAbsent(this.#phase)) return;
    if (!this.#ring.members.has(self.nodeId)) {
      this.#enter({ name: "rejoining" });
      return;
    }
    if (tasks.isBacklogFull) this.#reportBacklog();
    this.#beginRound();
  }

  #beginRound(): void {
    const { tasks, host } = this.#parts;
    const ring = this.#ring;
    if (!ring.members.has(host.nodeId))
      invariantViolated("a node begins a round of which it is not a member");
    ring.beginRound();
    const round: Round = {
      ...this.#parts,
      tag: ring.tag,
      beganAtMs: host.nowMs(),
      members: new Map([...ring.members].sort(([a], [b]) => a - b)),
      send: (message) => {
        if ("round" in this.#phase && this.#phase.round === round) this.#send(message);
      },
    };
    this.#enter({ name: "announcing", round, heard: new Map() });
    const conditions = this.#conditions();
    this.#announcedConditions = JSON.stringify(conditions);
    // Describe the copy only after all pending entries have been applied, so that the copy has every entry that
    // this node may still report as stored.
    tasks.run({ type: "reset" }, () => {
      this.#announcedRound = round;
      const announcement = announcementOf(this.#parts, this.#files, this.#culprits);
      round.send({ ...announcement, ...conditions, ...this.#admin.restoration?.announcement(round) });
    });
  }

  #decide(round: Round, announced: Announced[]): void {
    const { outline, self, status } = round;
    const { sequence, round: number, withoutService, withOtherFormat } = this.#ring;
    // The epoch id includes an incarnation, because a ring sequence number can repeat after a node has lost its ring id
    // file.
    const [lowest = self] = round.members.values();
    const id = `${sequence}.${number}.${lowest.nodeId}.${lowest.incarnation}`;
    this.#files.announced(announced);
    const facts: RoundFacts = {
      outline,
      members: announced.sort((a, b) => a.nodeId - b.nodeId),
      withoutService: [...withoutService],
      withOtherFormat: [...withOtherFormat],
      epoch: { sequence, round: number, id },
    };
    const decided = decide(facts);
    const decision = this.#admin.restoration?.decided(decided) ?? decided;
    if (decision.type === "serve") {
      this.#ring.exclusionReason = null;
      this.#exchange(round, facts, decision);
    } else if (decision.type === "wait") {
      // Nodes that were excluded for a version conflict count as absent, but the advice to start or reconnect them
      // would not help.
      const reason = this.#ring.exclusionReason ?? decision.reason;
      status.log(reason === NO_QUORUM ? "info" : "warning", reason);
      const { isInactive, absent = [] } = decision;
      this.#enter({ name: "waiting", round, facts, reason, isInactive, absent });
      this.#abandonCalls(reason);
    } else {
      this.#ring.exclusionReason ??= decision.reason;
      if (decision.nodeIds.includes(self.nodeId)) this.#withdraw(decision.reason);
    }
  }

  #exchange(round: Round, facts: RoundFacts, plan: Plan): void {
    const exchange: StateExchange = new StateExchange(round, plan, this.#files, {
      failed: (reason) => this.#withdraw(reason),
      completed: (copy, held) => {
        const serving = new Serving(round, copy, plan, {
          recorded: () => this.#files.recordSaved(),
          established: () => {
            this.#ring.isForced = this.#conditions().isForced;
            this.#admin.restoration?.established(serving);
            this.#established(plan);
          },
          differed: () => this.#beginRound(),
          isCongested: () => this.#ring.congested.size > 0,
        });
        // The exchange does not end here, because this node may still be sending the state.
        const phase: Phase = { name: "serving", round, facts, exchange, serving };
        this.#phase = phase;
        serving.start();
        for (const [sender, message] of held) if (this.#phase === phase) serving.deliver(sender, message);
      },
    });
    this.#enter({ name: "exchanging", round, exchange });
  }

  #established({ copy, culprits }: Plan): void {
    this.#backOff.served();
    this.#culprits.roundStarted(culprits, copy.members);
    // If the node has just lost quorum, another round follows and notifies the subscribers.
    if (this.#availability().state === "serving") this.#parts.subscribers.servingStarted(copy.members);
    this.#publish();
  }

  /**
   * Ends all open calls with the given `reason`. First waits for the pending tasks, so that calls whose tasks are
   * already queued still get their real results if those are committed.
   */
  #abandonCalls(reason: string): void {
    const { tasks, calls } = this.#parts;
    tasks.run({ type: "reset" }, () => calls.abandon(({ isOrdered }) => isOrdered, reason));
  }

  // Recovery

  /**
   * Withdraws this node because its state machine is too slow, so that the other members can continue. The node keeps
   * its copy, applies entries until its withdrawal is delivered, and rejoins when the state machine has caught up.
   */
  #fallBehind(): void {
    const { tasks, status } = this.#parts;
    if (this.#isBehind || !("round" in this.#phase) || this.#ring.members.size === 1) return;
    status.reportIncident(
      "lag",
      "The service's process has fallen behind by more than command_timeout, so this node is withdrawing from the service until the process has caught up. Check the load of this host.",
    );
    this.#isBehind = true;
    this.#send({ type: "withdrawal" });
    tasks.run({ type: "ping" }, () => {
      this.#isBehind = false;
      if (this.#phase.name !== "left" && this.#phase.name !== "withdrawn") this.#send({ type: "rejoin" });
    });
  }

  #withdraw(cause: string): void {
    const reason = this.#reportWithdrawal(cause, false);
    this.#abandonCalls(reason);
    this.#backOff.retry(() => this.#rejoin());
  }

  /**
   * Called when the disk has failed, stalled or fallen too far behind. The node applies no further entries, which bounds
   * the writes that wait for the disk, and rejoins when those writes have finished.
   */
  #diskBlocked(cause: string): void {
    const { calls, status, replica } = this.#parts;
    const text = `This node cannot write to the state directory: ${cause}.`;
    if (this.#phase.name === "left" || this.#phase.name === "restarting") {
      status.log("error", text);
      if (this.#phase.name === "left") this.#stopped?.();
      return;
    }
    calls.abandon(() => true, this.#reportWithdrawal(text, true));
    const phase = this.#phase;
    replica.afterTasksAndWrites(() => this.#phase === phase && this.#backOff.retry(() => this.#rejoin()));
  }

  /** Leaves the rounds with a log message, and returns the reason for the clients. */
  #reportWithdrawal(cause: string, waitsForDisk: boolean): string {
    const { status, outline } = this.#parts;
    const reason = `${cause} This node will keep trying to rejoin the service.`;
    status.log("error", `Service ${outline.name} has stopped on this node. ${reason}`);
    this.#send({ type: "withdrawal" });
    this.#enter({ name: "withdrawn", reason, waitsForDisk });
    return reason;
  }

  /** Called when the state machine is lost. Restarting it from the journal undoes everything that it had not finished. */
  #fail(cause: string, suspect: Suspect | undefined): void {
    const { replica, calls, status } = this.#parts;
    if (this.#phase.name === "left") {
      replica.loseMachine();
      replica.journal.afterWrites(() => this.#stopped?.());
      return;
    }
    const isCulprit = suspect !== undefined && this.#culprits.note(suspect);
    const sequel = isCulprit ? " The timer or callback is not repeated." : "";
    const reason = `${cause} This node is restarting the process from its files, which undoes the unfinished work.${sequel}`;
    status.reportIncident("restart", reason);
    this.#send({ type: "withdrawal" });
    this.#enter({ name: "restarting", reason });
    replica.loseMachine();
    this.#isBehind = false;
    calls.failQueries(reason, suspect !== undefined);
    calls.abandon(
      () => true,
      reason,
      suspect?.activity.type === "command" ? suspect.activity.name : undefined,
    );
    // A faulty entry stops all nodes, and is gone after the restart. So a longer delay would only prolong the outage.
    if (suspect !== undefined) this.#backOff.reset();
    this.#backOff.retry(() => this.#runner.restart());
  }

  /** Loads this node's files into a new state machine, and then takes part in the rounds. */
  #restore(): void {
    const phase = this.#phase;
    if (phase.name !== "restarting") return;
    this.#files.restore(
      () => this.#rejoin(),
      () => this.#phase !== phase,
    );
  }

  #rejoin(): void {
    this.#enter({ name: "rejoining" });
    // Before the first ring, the introduction is enough.
    if (this.#ring.sequence !== BEFORE_FIRST_RING) this.#send({ type: "rejoin" });
  }

  #enter(phase: Phase): void {
    if (this.#phase.name === "left" && phase.name !== "left")
      invariantViolated(`a node that has left its service enters the phase ${phase.name}`);
    this.#endPhase();
    this.#admin.phaseChanged(phase);
    this.#phase = phase;
    this.#publish();
  }

  #endPhase(): void {
    this.#backOff.cancel();
    this.#cancelAnnouncementTimer?.();
    this.#cancelAnnouncementTimer = null;
    if ("exchange" in this.#phase) this.#phase.exchange.end();
    if (this.#phase.name === "serving") this.#phase.serving.end();
  }

  // Clients

  request(connection: ServerConnection, id: number, request: ByteSpan): RequestOutcome {
    const { calls } = this.#parts;
    if (request.length > MAX_BYTES) throw new RangeError(`a request of ${request.length} bytes is too long`);
    if (id === ADMIN_REQUEST) {
      this.#admin.request(connection, decodeText(request.subarray(requestHeader.size)));
      return "done";
    }
    const client = calls.ensureClient(connection);
    if (calls.isFull || client.wait !== null) return "later";
    const phase = this.#phase;
    const availability = this.#availability();

    if (id === REQUEST.wait) {
      client.isDeferred = false;
      client.wait = {
        call: calls.add(client, id, request.length),
        reason: decodeText(request.subarray(requestHeader.size)),
      };
      calls.answerWait(client, availability);
    } else if (id === REQUEST.subscribe) {
      this.#parts.subscribers.add(connection);
      calls.answer(calls.add(client, id, NO_BYTES_HELD), SUCCESS);
    } else if (phase.name !== "serving" || availability.state !== "serving" || client.isDeferred) {
      // The client repeats a deferred call, but a call fails if the service has stopped.
      const counter =
        availability.state === "stopped" ? this.#parts.status.calls.counterOf(readCall(request).text) : null;
      calls.answer(calls.add(client, id, NO_BYTES_HELD, false, counter), refusalOf(availability));
    } else if (id === REQUEST.command && this.#ring.congested.size > 0) return "later";
    else if (!phase.serving.accept(client, id, readCall(request), request.length)) return "later";
    return "done";
  }

  connectionClosed(connection: ServerConnection): void {
    const { calls } = this.#parts;
    const client = calls.ensureClient(connection);
    calls.remove(client);
    this.#parts.subscribers.remove(connection);
    this.#admin.connectionClosed(connection);
    if (client.hasSentCommands && this.#phase.name === "serving") this.#phase.serving.clientLeft(client);
  }

  status(): DetailedServiceStatus {
    return detailedStatus(this.#parts, this.#phase);
  }

  #availability(): Availability {
    if (this.#stopped !== null) return { state: "synchronizing", reason: SHUTTING_DOWN };
    return availabilityIn(this.#phase, this.#parts);
  }

  #publish(): void {
    const { status, calls, subscribers } = this.#parts;
    const availability = this.#availability();
    status.setAvailability(availability);
    // Do not report `unavailable` while the members synchronize. No member is serving then, so no other node can take
    // over this node's work.
    const isBrief = availability.state === "synchronizing" && this.#stopped === null;
    if (availability.state !== "serving" && !isBrief) subscribers.servingStopped(availability.reason);
    for (const client of calls.clients.values()) calls.answerWait(client, availability);
  }
}

/** @throws RangeError if the request is malformed */
function readCall(request: ByteSpan): Request {
  const parsed = parseRequest(decodeText(request.subarray(requestHeader.size)));
  if (parsed === null) throw new RangeError("the options of a request are malformed");
  return parsed;
}
