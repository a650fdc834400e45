import type { DetailedServiceStatus, ServiceHost } from "@corosync/engine";
import { Administration } from "../admin/administration.ts";
import { CopySurvey } from "../admin/copy-survey.ts";
import type { ServiceOutline } from "../definition/definition.ts";
import { LocalFiles } from "../journal/local-files.ts";
import { LocalReplica } from "../journal/local-replica.ts";
import type { Runner, RunnerListener } from "../process/runner.ts";
import { TaskQueue } from "../process/task-queue.ts";
import { decodeDatagram } from "../protocol/datagrams.ts";
import type { Sizes } from "../protocol/sizes.ts";
import { BacklogWatch } from "../rounds/backlog-watch.ts";
import { Culprits } from "../rounds/culprits.ts";
import { Departure } from "../rounds/departure.ts";
import { Differences } from "../rounds/differences.ts";
import { Participation } from "../rounds/participation.ts";
import { RingChannel } from "../rounds/ring-channel.ts";
import { low32Bits } from "../rounds/ring-view.ts";
import type { Round } from "../rounds/round.ts";
import { Rounds } from "../rounds/rounds.ts";
import type { ServiceRules } from "../rules/service-rules.ts";
import { Calls } from "../serving/calls.ts";
import { ConsumerWatch } from "../serving/consumer-watch.ts";
import type { Serving } from "../serving/serving.ts";
import { Subscribers } from "../serving/subscribers.ts";
import { HeapWatch } from "../status/heap-watch.ts";
import { type Availability, ServiceStatus } from "../status/service-status.ts";
import { availabilityOf } from "./availability.ts";
import { ClientRequests } from "./client-requests.ts";
import { detailedStatus } from "./detailed-status.ts";

/**
 * Assembles the parts that run one defined service on this node, passes their events to each other, and publishes
 * whether the service is available. The parts exist until the node stops.
 *
 * The member has no state of its own. `Participation` decides whether the node takes part, `Round` is one attempt to
 * agree on a state and to serve it, and `Departure` is a clean stop. rounds/transitions.ts lists their states.
 */
export class ServiceMember {
  readonly channel: RingChannel;
  readonly rounds: Rounds;
  readonly requests: ClientRequests;
  readonly #participation: Participation;
  readonly #departure: Departure;
  readonly #backlog: BacklogWatch;
  readonly #culprits: Culprits;
  readonly #admin: Administration;
  readonly #survey: CopySurvey;
  readonly #calls: Calls;
  readonly #subscribers: Subscribers;
  readonly #consumers: ConsumerWatch;
  readonly #replica: LocalReplica;
  readonly #status: ServiceStatus;
  readonly #heap: HeapWatch;
  readonly #availability: () => Availability;

  constructor(
    outline: ServiceOutline,
    rules: ServiceRules,
    runner: Runner,
    host: ServiceHost,
    sizes?: Sizes,
  ) {
    const status = new ServiceStatus(outline, host);
    const heap = new HeapWatch(status);
    const tasks = new TaskQueue(runner, () => this.#backlog.changed());
    const replica = new LocalReplica(
      host,
      tasks,
      status,
      (cause) => this.#participation.diskBlocked(cause),
      sizes,
    );
    // Postponed requests are retried after each token. Registering this empty callback makes an idle ring pass the
    // token.
    const calls = new Calls(() => host.afterToken(() => true));
    const self = { nodeId: host.nodeId, incarnation: low32Bits(host.random()) };
    const subscribers = new Subscribers({ outline, host, status }, (bytes) => tasks.addBacklog(bytes));
    const consumers = new ConsumerWatch({ outline, host, tasks, status });
    const files = new LocalFiles({ outline, rules, host, tasks, replica, status });
    const culprits = new Culprits(host, () => this.rounds.requestNext());
    const channel = new RingChannel(
      { outline, host, self, calls, status },
      {
        membersChanged: () => this.#participation.membersChanged(),
        roundWaits: () => this.#participation.roundWaits(),
        surveyed: (nodeId, message) => this.#survey.deliver(nodeId, message),
        deliver: (sender, message) => this.rounds.deliver(sender, message),
      },
    );
    const differences = new Differences({ self, replica, calls, status }, (reason) =>
      this.#participation.outvoted(reason),
    );
    const rounds = new Rounds(
      {
        outline,
        rules,
        host,
        self,
        channel,
        tasks,
        replica,
        files,
        calls,
        subscribers,
        consumers,
        culprits,
        status,
        heap,
      },
      {
        override: () => this.#admin.restoration,
        changed: (round) => this.#roundChanged(round),
        decided: (decision) => differences.decided(decision),
        established: (serving) => this.#established(serving),
        late: () => this.#participation.fallBehind(),
        failed: (reason) => this.#participation.withdraw(reason),
      },
    );
    const participation = new Participation(
      { outline, host, channel, rounds, runner, tasks, replica, files, calls, culprits, status },
      { paused: () => this.#roundChanged(null), excluded: () => this.#excluded() },
    );
    const departure = new Departure(
      { host, calls },
      { begun: () => this.#publish(), leaveRounds: (saved) => participation.leave(saved) },
    );
    const availabilityParts = { rules, host, departure, participation, rounds, channel, replica };
    const availability = () => availabilityOf(availabilityParts);
    const survey = new CopySurvey({
      outline,
      rules,
      self,
      channel,
      describe: () => ({ ...rounds.describe(), ...files.surveyFields() }),
    });
    const admin = new Administration({
      rules,
      host,
      runner,
      rounds,
      tasks,
      replica,
      files,
      heap,
      survey,
      availability,
    });

    this.channel = channel;
    this.rounds = rounds;
    this.requests = new ClientRequests({
      calls,
      subscribers,
      consumers,
      admin,
      rounds,
      channel,
      status,
      availability,
    });
    this.#participation = participation;
    this.#departure = departure;
    this.#backlog = new BacklogWatch({ host, channel, tasks }, () => participation.fallBehind());
    this.#culprits = culprits;
    this.#admin = admin;
    this.#survey = survey;
    this.#calls = calls;
    this.#subscribers = subscribers;
    this.#consumers = consumers;
    this.#replica = replica;
    this.#status = status;
    this.#heap = heap;
    this.#availability = availability;

    this.#publish();
    const listener: RunnerListener = {
      completed: (results) => {
        tasks.completed(results);
        replica.journal.flush();
      },
      uncaught: (text) => status.logRarely(`Service ${outline.name} threw an uncaught error: ${text}`),
      stalled: () => participation.fallBehind(),
      failed: (reason, suspect) => {
        participation.machineFailed(reason, suspect);
        admin.machineFailed();
      },
      heapMeasured: (use) => heap.measured(use),
      restarted: () => participation.machineStarted(),
    };
    runner.start(listener, host);
    participation.machineStarted();
  }

  /** Prepares a clean stop, and resolves when the node may stop. */
  leave(): Promise<void> {
    return this.#departure.begin();
  }

  stop(): void {
    this.#admin.restoration?.abandon();
    this.#participation.stop();
    this.#departure.finish();
  }

  ringEnded(): void {
    this.channel.ringEnded();
    this.#participation.ringEnded();
    this.#survey.ringEnded();
  }

  /** Returns false if the ring's send queue is full. */
  sendIntroduction(): boolean {
    return this.channel.sendIntroduction(this.#participation.isAvailable);
  }

  receiveDatagram(nodeId: number, bytes: Uint8Array): void {
    const datagram = decodeDatagram(bytes);
    if (datagram !== null) this.rounds.current?.receiveDatagram(nodeId, datagram);
  }

  /** Called when the quorum status or the nodelist may have changed. */
  conditionsChanged(): void {
    // Publish the status in every state, because a node that cannot form a ring loses quorum between rounds.
    this.#publish();
    this.rounds.checkConditions();
  }

  status(): DetailedServiceStatus {
    return detailedStatus(this.#status, this.#replica.journal, this.#heap.use, this.rounds.current);
  }

  /** @param round null between two rings */
  #roundChanged(round: Round | null): void {
    // Nothing changes for clients and administrators until the start of a serving round is committed.
    if (round?.state.name === "serving") return;
    this.#admin.roundChanged(round);
    this.#publish();
  }

  #excluded(): void {
    this.#admin.excluded();
    this.#publish();
  }

  #established(serving: Serving): void {
    const { copy, culprits } = serving.plan;
    this.#admin.restoration?.established(serving);
    this.#participation.served();
    this.#culprits.roundStarted(culprits, copy.members);
    // If the node has just lost quorum, another round follows and notifies the subscribers.
    if (this.#availability().state === "serving") {
      this.#subscribers.servingStarted(copy.members);
      this.#consumers.servingStarted();
    }
    this.#publish();
  }

  #publish(): void {
    const availability = this.#availability();
    this.#status.setAvailability(availability);
    // Do not report `unavailable` while the members synchronize. No member is serving then, so no other node can take
    // over this node's work.
    const isBrief = availability.state === "synchronizing" && !this.#departure.hasBegun;
    if (availability.state !== "serving" && !isBrief) {
      this.#subscribers.servingStopped(availability.reason);
      this.#consumers.servingStopped();
    }
    for (const client of this.#calls.clients.values()) this.#calls.answerWait(client, availability);
  }
}
