import type { ServiceHost } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import { BackOff } from "../back-off.ts";
import type { ServiceOutline } from "../definition/definition.ts";
import type { LocalFiles } from "../journal/local-files.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { Runner } from "../process/runner.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Suspect } from "../protocol/tasks.ts";
import type { Calls } from "../serving/calls.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import type { Culprits } from "./culprits.ts";
import { SHUTTING_DOWN } from "./departure.ts";
import type { RingChannel } from "./ring-channel.ts";
import type { Rounds } from "./rounds.ts";
import { CurrentState } from "./transitions.ts";

/** Only a node that is `active` or `behind` can be in a round. */
export type ParticipationState =
  /** The node has no state machine, or is loading its files into a new one. The timer starts the next process. */
  | { readonly name: "restarting"; readonly reason: string; cancelTimer?: () => void }
  /** The node is ready, and is waiting until the ring delivers its `rejoin` message, or until the ring ends. */
  | { readonly name: "rejoining" }
  /** The node is in a round, or will be in the first round of the next ring. */
  | { readonly name: "active" }
  /**
   * The node has sent `withdrawal`, because its state machine is too slow. The node keeps its copy, applies entries until
   * that message is delivered, and rejoins when the state machine has caught up.
   */
  | { readonly name: "behind" }
  /**
   * The node's copy has differed again and again, and the other members serve without it. The node rejoins when the timer
   * expires, when a round waits, or in the next ring.
   */
  | { readonly name: "suspended"; readonly reason: string; cancelTimer?: () => void }
  /**
   * The node has withdrawn after a failure. It keeps its copy, and tries to rejoin when the timer expires or in the next
   * ring, but not before its disk works.
   */
  | {
      readonly name: "withdrawn";
      readonly reason: string;
      readonly waitsForDisk: boolean;
      cancelTimer?: () => void;
    }
  /** The node is shutting down. Its copy no longer changes. `saved` is called when nothing more can be written. */
  | { readonly name: "left"; readonly saved: () => void };

type StateNamed<Name> = Extract<ParticipationState, { name: Name }>;

interface ParticipationParts {
  readonly outline: Pick<ServiceOutline, "name">;
  readonly host: Pick<ServiceHost, "nowMs" | "setTimer">;
  readonly channel: Pick<RingChannel, "view" | "isMember" | "send">;
  readonly rounds: Pick<Rounds, "current" | "begin" | "end">;
  readonly runner: Pick<Runner, "restart">;
  readonly tasks: Pick<TaskQueue, "run" | "machineRestarted" | "isBacklogFull">;
  readonly replica: Pick<LocalReplica, "loseMachine" | "afterTasksAndWrites" | "journal">;
  readonly files: Pick<LocalFiles, "hasCopy" | "restore" | "saveAtStop" | "loadFailed">;
  readonly calls: Pick<Calls, "abandon" | "abandonOrdered" | "failQueries">;
  readonly culprits: Pick<Culprits, "note">;
  readonly status: Pick<ServiceStatus, "log" | "reportIncident">;
}

export interface ParticipationListener {
  /** Called when the ring has ended, if this node will take part in the next ring. */
  paused(): void;
  /** Called whenever this node enters a state in which the other members have their rounds without it. */
  excluded(): void;
}

/**
 * Decides whether this node takes part in the rounds of a service. A node that would hold up the other members
 * withdraws, and rejoins when it has recovered. The ring itself does not change.
 *
 * Example: nodes 1, 2 and 3 are serving when the service's process on node 3 dies. Node 3 multicasts `withdrawal`, and
 * on its delivery nodes 1 and 2 begin a round without node 3. After 250 ms node 3 starts a new process, loads its
 * journal, and multicasts `rejoin`. All three nodes begin another round, in which node 3 receives the newer state. So
 * node 3 goes from `active` through `restarting` and `rejoining` back to `active`.
 */
export class Participation {
  readonly #state: CurrentState<"participation", ParticipationState>;
  readonly #backOff: BackOff;
  /** The delays after repeated differences. Null until this node's copy has differed. */
  #differenceBackOff: BackOff | null = null;

  constructor(
    private readonly parts: ParticipationParts,
    private readonly listener: ParticipationListener,
  ) {
    this.#backOff = new BackOff(parts.host);
    const reading = { name: "restarting", reason: "This node is reading its files." } as const;
    this.#state = new CurrentState("participation", parts.files.hasCopy ? reading : { name: "active" });
  }

  get state(): ParticipationState {
    return this.#state.value;
  }

  /** True if this node would be a member of the first round of a new ring. */
  get isAvailable(): boolean {
    return this.state.name !== "behind" && !this.#isDown;
  }

  /** True if a new ring would not bring this node back. */
  get #isDown(): boolean {
    const { state } = this;
    return state.name === "withdrawn"
      ? state.waitsForDisk
      : state.name === "restarting" || state.name === "left";
  }

  get #isPausing(): boolean {
    return this.state.name === "withdrawn" || this.state.name === "suspended";
  }

  ringEnded(): void {
    if (this.#isDown) return;
    this.parts.rounds.end();
    // The node's introduction in the next ring takes the place of `rejoin`.
    if (this.#isPausing || this.state.name === "rejoining") this.#enter({ name: "active" });
    this.listener.paused();
  }

  /** Called when the set of members has changed. Begins a round if this node is a member, and is able to take part. */
  membersChanged(): void {
    const { channel, rounds, tasks } = this.parts;
    if (this.#isPausing || this.#isDown) return;
    if (!channel.isMember) {
      this.#sitOut(this.state.name === "active" ? { name: "rejoining" } : null);
      return;
    }
    if (this.state.name === "rejoining") this.#enter({ name: "active" });
    if (tasks.isBacklogFull) channel.send({ type: "backlog", isFull: true });
    rounds.begin();
  }

  /** Called when a round has begun to serve. */
  served(): void {
    this.#backOff.served();
    this.#differenceBackOff?.served();
  }

  /**
   * Called when a round replaces this node's copy, and can serve without this node. The first time, the node takes the
   * state at once. If it keeps differing, it returns ever later, because each return costs a round and a transfer.
   */
  outvoted(cause: string): void {
    const { host, channel, status } = this.parts;
    if (this.#differenceBackOff === null || this.#differenceBackOff.hasRecovered) {
      this.#differenceBackOff = new BackOff(host);
      return;
    }
    const sequel = "This node keeps differing, so it stays out for a while, unless the other nodes need it.";
    const state: StateNamed<"suspended"> = { name: "suspended", reason: `${cause} ${sequel}` };
    status.log("warning", sequel);
    channel.send({ type: "withdrawal" });
    this.#sitOut(state);
    state.cancelTimer = this.#differenceBackOff.retry(() => this.#rejoin());
  }

  /** Called when a round of the other members is waiting. */
  roundWaits(): void {
    if (this.state.name === "suspended") this.#rejoin();
  }

  /** Withdraws this node because its state machine is too slow, so that the other members can continue. */
  fallBehind(): void {
    const { channel, rounds, tasks, status } = this.parts;
    if (this.state.name === "behind" || rounds.current === null || channel.view.members.size === 1) return;
    status.reportIncident(
      "lag",
      "The service's process has fallen behind by more than command_timeout, so this node is withdrawing from the service until the process has caught up. Check the load of this host.",
    );
    const behind = { name: "behind" } as const;
    this.#enter(behind);
    channel.send({ type: "withdrawal" });
    tasks.run({ type: "ping" }, () => {
      if (this.state !== behind) return;
      const isMissingRounds = rounds.current === null && channel.view.stage === "running";
      this.#enter({ name: isMissingRounds ? "rejoining" : "active" });
      channel.send({ type: "rejoin" });
    });
  }

  /** Withdraws this node because it cannot take part in its round, and tries again after a delay. */
  withdraw(cause: string): void {
    const { tasks, calls } = this.parts;
    const state = this.#withdraw(cause, false);
    // The calls whose tasks are already queued still get their real results if those are committed.
    tasks.run({ type: "reset" }, () => calls.abandonOrdered(state.reason));
    this.#rejoinLater(state);
  }

  /**
   * Called when the disk has failed, stalled or fallen too far behind. The node applies no further entries, which bounds
   * the writes that wait for the disk, and rejoins when those writes have finished.
   */
  diskBlocked(cause: string): void {
    const { calls, status, replica } = this.parts;
    const text = `This node cannot write to the state directory: ${cause}.`;
    const before = this.state;
    if (before.name === "left" || before.name === "restarting") {
      status.log("error", text);
      if (before.name === "left") before.saved();
      return;
    }
    const state = this.#withdraw(text, true);
    calls.abandon(() => true, state.reason);
    replica.afterTasksAndWrites(() => this.#rejoinLater(state));
  }

  /** Called when the state machine is lost. Restarting it from the journal undoes everything that it had not finished. */
  machineFailed(cause: string, suspect: Suspect | undefined): void {
    const { channel, runner, replica, files, calls, culprits, status } = this.parts;
    if (this.state.name === "left") {
      replica.loseMachine();
      replica.journal.afterWrites(this.state.saved);
      return;
    }
    const isCulprit = suspect !== undefined && culprits.note(suspect);
    const sequel = isCulprit ? " The timer or callback is not repeated." : "";
    const reason = `${cause} This node is restarting the process from its files, which undoes the unfinished work.${sequel}`;
    status.reportIncident("restart", reason);
    channel.send({ type: "withdrawal" });
    const wasLoading = this.state.name === "restarting";
    const state: StateNamed<"restarting"> = { name: "restarting", reason };
    this.#sitOut(state);
    replica.loseMachine();
    if (wasLoading) files.loadFailed();
    calls.failQueries(reason, suspect !== undefined);
    calls.abandon(
      () => true,
      reason,
      suspect?.activity.type === "command" ? suspect.activity.name : undefined,
    );
    // A faulty entry stops all nodes, and is gone after the restart. So a longer delay would only prolong the outage.
    if (suspect !== undefined) this.#backOff.reset();
    state.cancelTimer = this.#backOff.retry(() => runner.restart());
  }

  /** Called when there is a new state machine. Loads this node's files into it, and then rejoins. */
  machineStarted(): void {
    const { tasks, files } = this.parts;
    const { state } = this;
    tasks.machineRestarted();
    if (state.name !== "restarting") return;
    files.restore(
      () => this.#rejoin(),
      () => this.state !== state,
    );
  }

  /** Leaves the rounds for a clean stop, and calls `saved` when the files are ready for the next start. */
  leave(saved: () => void): void {
    const { channel, calls, files } = this.parts;
    channel.send({ type: "withdrawal" });
    this.#sitOut({ name: "left", saved });
    // The ring may still deliver the commands that this node has sent, so their outcome is unknown.
    calls.abandon(() => true, SHUTTING_DOWN);
    files.saveAtStop(saved);
  }

  /** Ends all work. Neither the other members nor the listener are told, because the node is about to exit. */
  stop(): void {
    const { rounds, replica } = this.parts;
    rounds.end();
    if (this.state.name !== "left") this.#enter({ name: "left", saved: () => undefined });
    replica.loseMachine();
    replica.journal.close();
  }

  #withdraw(cause: string, waitsForDisk: boolean): StateNamed<"withdrawn"> {
    const { channel, status, outline } = this.parts;
    const reason = `${cause} This node will keep trying to rejoin the service.`;
    const state = { name: "withdrawn", reason, waitsForDisk } as const;
    status.log("error", `Service ${outline.name} has stopped on this node. ${reason}`);
    channel.send({ type: "withdrawal" });
    this.#sitOut(state);
    return state;
  }

  #rejoinLater(state: StateNamed<"withdrawn">): void {
    if (this.state === state) state.cancelTimer = this.#backOff.retry(() => this.#rejoin());
  }

  #rejoin(): void {
    const { channel } = this.parts;
    this.#sitOut({ name: "rejoining" });
    // Before the first ring, the introduction is enough.
    if (channel.view.hasFormed) channel.send({ type: "rejoin" });
  }

  /** Ends this node's round, if it has one. @param next the state to enter, or null to keep the current state */
  #sitOut(next: ParticipationState | null): void {
    this.parts.rounds.end();
    if (next !== null) this.#enter(next);
    this.listener.excluded();
  }

  #enter(next: ParticipationState): void {
    if (this.parts.rounds.current !== null && next.name !== "active" && next.name !== "behind")
      invariantViolated(`a node that is in a round of a service enters the state ${next.name}`);
    this.#state.enter(next);
  }
}
