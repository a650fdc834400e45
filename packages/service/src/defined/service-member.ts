import type { ByteSpan } from "@corosync/codec";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import type { ServiceHost, SyncStart } from "../engine.ts";
import { requestHeader } from "../message-header.ts";
import { Outbox } from "../outbox.ts";
import type { Member } from "./caller.ts";
import { Calls, refusalOf, SUCCESS } from "./calls.ts";
import type { ServiceOutline } from "./definition.ts";
import { LocalReplica } from "./local-replica.ts";
import {
  type Announcement,
  decodeMessage,
  encodeMessage,
  type Message,
  type ProtocolMessage,
  type RoundTag,
} from "./messages.ts";
import { type Announced, decide, NO_QUORUM, type Plan } from "./plan.ts";
import { decodeText, MAX_BYTES, REQUEST } from "./protocol.ts";
import type { Round, ServiceParts } from "./round.ts";
import { type Availability, ServiceStatus } from "./service-status.ts";
import { Serving } from "./serving.ts";
import { StateExchange } from "./state-exchange.ts";
import type { Runner, RunnerListener } from "./tasks.ts";
import { votersOf } from "./voters.ts";

/** A sequence below that of every ring. */
const BEFORE_FIRST_RING = 0;
/** The size that is counted for a call that is answered at once, because its request is not kept. */
const NO_BYTES_HELD = 0;

/** What this node knows of the present ring. */
interface RingView {
  readonly sequence: number;
  readonly nodeIds: readonly number[];
  /** The nodes that take part in its rounds. */
  readonly members: Map<number, Member>;
  /** The nodes that have shown no sign of the service. */
  readonly withoutService: Set<number>;
  /** The members whose state machines are far behind. */
  readonly congested: Set<number>;
  /** Why nodes with this service id cannot take part. */
  readonly conflicts: Set<string>;
  tag: RoundTag;
  isForced: boolean;
}

type Phase =
  /** From the end of a ring until the next one is synchronized. */
  | { readonly name: "betweenRings" }
  | { readonly name: "announcing"; readonly round: Round; readonly heard: Map<number, Announced> }
  | { readonly name: "waiting"; readonly round: Round; readonly reason: string }
  | { readonly name: "exchanging"; readonly round: Round; readonly exchange: StateExchange }
  | { readonly name: "serving"; readonly round: Round; readonly serving: Serving }
  /** Out of this ring's rounds. The node keeps its copy, and tries again in the next ring. */
  | { readonly name: "withdrawn"; readonly reason: string }
  /** The state machine is gone for good. */
  | { readonly name: "stopped"; readonly reason: string };

/** Leads a service on this node through its rounds, and hands requests and messages to the phase that it is in. */
export class ServiceMember {
  readonly #parts: ServiceParts;
  readonly #outbox: Outbox;
  #ring = ringView(BEFORE_FIRST_RING, []);
  #phase: Phase = { name: "betweenRings" };
  /** The result of `#conditions` in this node's last announcement, as JSON. */
  #announcedConditions: string | null = null;

  constructor(outline: ServiceOutline, runner: Runner, host: ServiceHost) {
    const replica = new LocalReplica(host, runner, () => this.#reportBacklog());
    // Postponed requests are retried after each token. This empty callback makes an idle ring pass the token.
    const calls = new Calls(() => host.afterToken(() => true));
    const self = { nodeId: host.nodeId, incarnation: low32Bits(host.random()) };
    this.#parts = { outline, host, self, replica, calls, status: new ServiceStatus(outline, host) };
    this.#outbox = new Outbox(host);
    this.#publish();
    const listener: RunnerListener = {
      completed: (result) => replica.completed(result),
      uncaught: (text) => this.#parts.status.logRarely(`An error was not caught: ${text}`),
      failed: (reason) => this.#fail(reason),
    };
    runner.start(listener, host);
  }

  stop(): void {
    // The node is going, so this is neither published nor logged.
    this.#endPhase();
    this.#phase = { name: "stopped", reason: "The node is shutting down." };
  }

  // The ring

  /** Later messages of the old ring may follow a gap. They are not applied, so that every state is a prefix of the order. */
  ringEnded(): void {
    if (this.#phase.name !== "stopped") this.#enter({ name: "betweenRings" });
  }

  ringFormed({ ringId, members }: SyncStart): void {
    this.#ring = ringView(ringId.sequence, members);
  }

  /** This short message is all that the service adds to the synchronization. Returns false if the ring has no room. */
  sendHello(): boolean {
    const { outline, self, host } = this.#parts;
    const { fn, bytes } = encodeMessage(this.#ring.tag, {
      type: "hello",
      name: outline.name,
      requireQuorum: outline.requireQuorum,
      incarnation: self.incarnation,
      hasStopped: this.#phase.name === "stopped",
    });
    return host.multicast(fn, bytes);
  }

  /** A node has a service with this id, but cannot take part. It counts as absent. */
  noteConflict(nodeId: number, reason: string): void {
    const isFirstSign = this.#noteHasService(nodeId);
    if (isFirstSign) this.#ring.conflicts.add(reason);
  }

  /** Returns false if that was known already, or comes too late because the ring's rounds have begun. */
  #noteHasService(nodeId: number): boolean {
    if (this.#phase.name !== "betweenRings") return false;
    return this.#ring.withoutService.delete(nodeId);
  }

  synchronized(): void {
    this.#outbox.flush();
    if (this.#phase.name === "stopped") return;
    const conflicts = [...this.#ring.conflicts];
    this.#parts.status.setProblem("conflict", conflicts.length > 0 ? conflicts.join(" ") : null);
    if (this.#parts.replica.isBacklogFull) this.#reportBacklog();
    this.#beginRound();
  }

  receive(nodeId: number, fn: number, bytes: ByteSpan): void {
    const { outline, host, status } = this.#parts;
    const decoded = decodeMessage(fn, bytes);
    if (decoded === null) {
      status.logRarely(`A message of node ${nodeId} is malformed.`);
      return;
    }
    if (decoded.ring !== this.#ring.tag.ring) return;
    const { round, message } = decoded;
    if (message.type === "hello") this.#receiveHello(nodeId, message);
    else if (outline.requireQuorum) host.whenSafe((isSafe) => this.#deliver(nodeId, round, message, isSafe));
    else this.#deliver(nodeId, round, message, true);
  }

  #receiveHello(nodeId: number, hello: Extract<Message, { type: "hello" }>): void {
    const { name, requireQuorum } = this.#parts.outline;
    if (hello.name !== name)
      this.noteConflict(
        nodeId,
        `Node ${nodeId} has the service ${hello.name} with the same id. Give one of them another id.`,
      );
    else if (hello.requireQuorum !== requireQuorum)
      this.noteConflict(nodeId, `Node ${nodeId} has a state of its own, because its requireQuorum differs.`);
    else {
      const isFirstSign = this.#noteHasService(nodeId);
      if (isFirstSign && !hello.hasStopped)
        this.#ring.members.set(nodeId, { nodeId, incarnation: hello.incarnation });
    }
  }

  #deliver(nodeId: number, round: number, message: Message, isSafe: boolean): void {
    const { members, congested, tag } = this.#ring;
    const phase = this.#phase;
    if (message.type === "command" && nodeId === this.#parts.self.nodeId && round === tag.round) {
      const own = this.#parts.calls.commands.get(message.number);
      if (own !== undefined) own.isOrdered = true;
    }
    const sender = members.get(nodeId);
    if (sender === undefined || !("round" in phase)) return;

    if (message.type === "withdrawal") {
      members.delete(nodeId);
      congested.delete(nodeId);
      this.#beginRound();
    } else if (message.type === "backlog") {
      if (message.isFull) congested.add(nodeId);
      else congested.delete(nodeId);
    } else if (round === tag.round) {
      if (message.type === "nextRound") this.#beginRound();
      else if (phase.name === "serving") phase.serving.deliver(sender, message, isSafe);
      else if (phase.name === "exchanging") phase.exchange.deliver(nodeId, message, isSafe);
      else if (phase.name === "announcing" && message.type === "announcement") {
        phase.heard.set(nodeId, { ...message, nodeId });
        if (phase.heard.size === members.size) this.#decide(phase.round, [...phase.heard.values()]);
      }
    }
  }

  #send(message: ProtocolMessage): void {
    const { fn, bytes } = encodeMessage(this.#ring.tag, message);
    this.#outbox.post(fn, () => bytes.subarray());
  }

  #reportBacklog(): void {
    this.#send({ type: "backlog", isFull: this.#parts.replica.isBacklogFull });
  }

  // Rounds

  /** Asks for a new round if the quorum or the nodelist is no longer what this node has announced. */
  conditionsChanged(): void {
    if (!("round" in this.#phase)) return;
    this.#publish();
    const conditions = JSON.stringify(this.#conditions());
    if (conditions === this.#announcedConditions) return;
    this.#announcedConditions = conditions;
    this.#send({ type: "nextRound" });
  }

  /** Makes a service that waits for absent nodes go on without them, for as long as this ring lasts. */
  force(): void {
    const { host, status } = this.#parts;
    if (this.#phase.name !== "waiting" || !host.quorum.quorate) {
      status.log("warning", "The request to go on is ignored, because it is not waiting in a quorate ring.");
      return;
    }
    this.#ring.isForced = true;
    this.conditionsChanged();
  }

  #conditions(): Pick<Announcement, "isQuorate" | "voters" | "isForced"> {
    const { host, outline } = this.#parts;
    const { quorate, hasProvider } = host.quorum;
    // Without a provider every ring is quorate, which must not decide the order of the parts in `merge`.
    const isQuorate = quorate && (hasProvider || outline.requireQuorum);
    return { isQuorate, voters: votersOf(host.map, this.#ring.nodeIds), isForced: this.#ring.isForced };
  }

  #beginRound(): void {
    const { replica, outline, host, calls } = this.#parts;
    const ring = this.#ring;
    ring.tag = { ...ring.tag, round: ring.tag.round + 1 };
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
    replica.run({ type: "reset" });
    const conditions = this.#conditions();
    this.#announcedConditions = JSON.stringify(conditions);
    round.send({
      type: "announcement",
      release: { version: outline.version, operations: [...outline.operations] },
      copy: replica.copy,
      record: replica.record,
      nowMs: replica.nowMs,
      timeOfDayMs: Math.max(0, Math.floor(host.timeOfDayMs())),
      hasCallers: outline.hasCallerLeft && [...calls.clients.values()].some((each) => each.hasSentCommands),
      ...conditions,
    });
  }

  #decide(round: Round, announced: Announced[]): void {
    const { outline, self, status, tag } = round;
    const { sequence, withoutService } = this.#ring;
    // The id includes an incarnation, because a ring's sequence can repeat after a node has lost its ring id file.
    const [lowest = self] = round.members.values();
    const id = `${sequence}.${tag.round}.${lowest.nodeId}.${lowest.incarnation}`;
    const decision = decide({
      outline,
      members: announced.sort((a, b) => a.nodeId - b.nodeId),
      withoutService: [...withoutService],
      epoch: { sequence, round: tag.round, id },
    });
    if (decision.type === "serve") this.#exchange(round, decision);
    else if (decision.type === "wait") {
      status.log(decision.reason === NO_QUORUM ? "info" : "warning", decision.reason);
      this.#enter({ name: "waiting", round, reason: decision.reason });
      this.#abandonCalls(decision.reason);
    } else if (decision.nodeIds.includes(self.nodeId)) this.#withdraw(decision.reason);
  }

  #exchange(round: Round, plan: Plan): void {
    const exchange = new StateExchange(round, plan, {
      failed: (reason) => this.#withdraw(reason),
      completed: (copy, isSafe) => {
        const serving = new Serving(round, copy, () => this.#beginRound());
        serving.start(plan.nowMs, isSafe);
        this.#enter({ name: "serving", round, serving });
      },
    });
    this.#enter({ name: "exchanging", round, exchange });
  }

  /** Ends the open calls. This waits behind a `reset` task, so that the results of earlier tasks still answer theirs. */
  #abandonCalls(reason: string): void {
    const { replica, calls } = this.#parts;
    replica.run({ type: "reset" }, () => calls.abandon(({ isOrdered }) => isOrdered, reason));
  }

  #withdraw(cause: string): void {
    const reason = `${cause} This node tries again when the members change. Do not restart the nodes on which the service still runs.`;
    this.#leaveRounds({ name: "withdrawn", reason });
    this.#abandonCalls(reason);
  }

  #fail(cause: string): void {
    const { calls, outline } = this.#parts;
    const reason = `${cause} Its copy of the state is lost. Correct the cause, and restart the affected nodes one by one.`;
    this.#leaveRounds({ name: "stopped", reason });
    calls.abandon(() => true, `The service has stopped on this node. ${reason}`);
    calls.closeSubscriptions(`The service ${outline.name} has stopped.`);
  }

  #leaveRounds(phase: Extract<Phase, { name: "withdrawn" | "stopped" }>): void {
    this.#parts.status.log("error", `It has stopped on this node. ${phase.reason}`);
    this.#send({ type: "withdrawal" });
    this.#enter(phase);
  }

  #enter(phase: Phase): void {
    this.#endPhase();
    this.#phase = phase;
    this.#publish();
  }

  #endPhase(): void {
    if (this.#phase.name === "exchanging") this.#phase.exchange.end();
    if (this.#phase.name === "serving") this.#phase.serving.end();
  }

  // Clients

  request(connection: ServerConnection, id: number, request: ByteSpan): RequestOutcome {
    const { calls } = this.#parts;
    if (request.length > MAX_BYTES) throw new RangeError(`a request of ${request.length} bytes is too long`);
    const client = calls.clientOf(connection);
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
    } else if (id === REQUEST.subscribe && phase.name !== "stopped") {
      calls.subscribers.add(connection);
      calls.answer(calls.add(client, id, NO_BYTES_HELD), SUCCESS);
    } else if (phase.name !== "serving" || availability.state !== "serving" || client.isDeferred) {
      calls.answer(calls.add(client, id, NO_BYTES_HELD), refusalOf(availability));
    } else if (id === REQUEST.query) {
      phase.serving.query(client, request);
    } else {
      if (this.#ring.congested.size > 0) return "later";
      const isSent = phase.serving.sendCommand(client, request);
      if (!isSent) return "later";
    }
    return "done";
  }

  connectionClosed(connection: ServerConnection): void {
    const { calls } = this.#parts;
    const client = calls.clientOf(connection);
    calls.remove(client);
    if (client.hasSentCommands && this.#phase.name === "serving") this.#phase.serving.clientLeft(client);
  }

  #availability(): Availability {
    const { outline, host, replica } = this.#parts;
    const phase = this.#phase;
    switch (phase.name) {
      case "serving":
        // Quorum is checked again, because a node whose ring is stalled loses it without leaving this phase.
        return outline.requireQuorum && !host.quorum.quorate
          ? { state: "waiting", reason: NO_QUORUM }
          : { state: "serving" };
      case "waiting":
        return { state: "waiting", reason: phase.reason };
      case "withdrawn":
      case "stopped":
        return { state: "stopped", reason: phase.reason };
      default: {
        const receivesState = phase.name === "exchanging" && !phase.exchange.holdsFirstPart;
        if (replica.copy === null || receivesState)
          return { state: "joining", reason: "This node does not have the state yet." };
        return { state: "synchronizing", reason: "The members have changed, and are agreeing on the state." };
      }
    }
  }

  #publish(): void {
    const { status, calls } = this.#parts;
    const availability = this.#availability();
    status.setAvailability(availability);
    for (const client of calls.clients.values()) calls.answerWait(client, availability);
  }
}

function ringView(sequence: number, nodeIds: readonly number[]): RingView {
  return {
    sequence,
    nodeIds,
    members: new Map(),
    withoutService: new Set(nodeIds),
    congested: new Set(),
    conflicts: new Set(),
    tag: { ring: low32Bits(sequence), round: 0 },
    isForced: false,
  };
}

function low32Bits(value: number): number {
  return value >>> 0;
}
