import type { ServerConnection } from "@corosync/ipc";
import type { MessageHandler, RequestHandler, ServiceEngine, ServiceHost } from "@corosync/service";
import type { ConfigurationChange, Proposal } from "@corosync/virtual-synchrony";
import { NODE_FLAG, VOTEQUORUM_SERVICE_ID } from "../protocol/message-ids.ts";
import { VOTEQUORUM_BEHAVIOUR, type VotequorumBehaviour } from "../votequorum-behaviour.ts";
import { ClientRequests, respondStatus } from "./client-requests.ts";
import { type QuorumConfigurationFault, readConfiguration } from "./configuration.ts";
import { ConfigurationWatch } from "./configuration-watch.ts";
import { Decision } from "./decision.ts";
import { Deliveries } from "./deliveries.ts";
import { Notifications } from "./notifications.ts";
import { QuorumDevice } from "./quorum-device.ts";
import { type ExpiryListener, QuorumExpiry } from "./quorum-expiry.ts";
import { RingSender } from "./ring-sender.ts";
import { Synchronization } from "./synchronization.ts";
import type { ExpectedVotesStore } from "./vote-settings.ts";
import { VoteState } from "./vote-state.ts";

const NO_STORE: ExpectedVotesStore = { load: () => 0, save: () => undefined };

/** Options of the engine. */
export interface VotequorumEngineOptions extends ExpiryListener {
  /** The store for tracked expected votes. Without one, they are lost when the engine stops. */
  readonly expectedVotesStore?: ExpectedVotesStore;
  /** Which of C's defects to avoid; by default all of them. */
  readonly behaviour?: VotequorumBehaviour;
  /** Called for each fault in the settings at the start. If the engine refuses to start, the last one is the reason. */
  readonly onConfigurationFault?: (fault: QuorumConfigurationFault) => void;
  /**
   * Says whether the ring is quorate, in place of the count of votes. The answer must be the same on all members, and
   * stay so from votequorum's round of the synchronization until the ring changes. With this option, the node list is
   * read again only by `readNodeList`.
   */
  readonly isQuorate?: (() => boolean) | undefined;
}

/** The decisions of this node, for checkers. */
export interface VotequorumView {
  readonly quorate: boolean;
  readonly quorum: number;
  readonly expectedVotes: number;
  readonly waitForAllStatus: boolean;
  readonly members: readonly number[];
  /** The number of nodes that were ever seen. */
  readonly knownNodes: number;
  readonly trackers: number;
}

/** The votequorum service engine, with a view of its state for simulations. */
export interface VotequorumServiceEngine extends ServiceEngine {
  /** The current state, or null before the engine has started. */
  readonly view: VotequorumView | null;
  /** Whether a quorum device is configured, but has not voted for this node in the present ring. */
  readonly lacksDeviceVote: boolean;
  /** Reads the votes from the node list in the map, after an owner with the option `isQuorate` has changed it. */
  readNodeList(): void;
  /**
   * Whether these nodes have enough votes for the present quorum, or undefined if the engine does not run. The quorum
   * device counts while it votes for this node, and for other nodes unless all are known to have lacked its vote. A node
   * that has never been a member has the votes that the node list gives it, or else one.
   */
  wouldBeQuorate(nodeIds: readonly number[]): boolean | undefined;
}

/**
 * Creates the votequorum service, which decides from the votes of the nodes present whether this node is quorate. Its
 * rules are in docs/protocol/services-quorum-cmap-cfg.md, section 3.
 */
export function createVotequorumEngine(options: VotequorumEngineOptions = {}): VotequorumServiceEngine {
  return new VotequorumEngine(options);
}

class VotequorumEngine implements VotequorumServiceEngine {
  readonly id = VOTEQUORUM_SERVICE_ID;
  readonly name = "corosync_votequorum";
  readonly description = "vote counting (votequorum)";
  readonly subsystem = "VOTEQ";
  readonly ipcName = "votequorum";
  readonly unloadPriority = 2;
  requests: readonly RequestHandler[] = [];
  messages: readonly MessageHandler[] = [];
  sync: Synchronization | null = null;
  readonly #options: VotequorumEngineOptions;
  #parts: Parts | null = null;

  constructor(options: VotequorumEngineOptions) {
    this.#options = options;
  }

  get view(): VotequorumView | null {
    if (this.#parts === null) return null;
    const { state, notifications } = this.#parts;
    const { quorate, quorum, us, waitForAllStatus, members, nodes } = state;
    const { trackerCount: trackers } = notifications;
    const { expectedVotes } = us;
    return { quorate, quorum, expectedVotes, waitForAllStatus, members, knownNodes: nodes.length, trackers };
  }

  get lacksDeviceVote(): boolean {
    if (this.#parts === null) return false;
    const { state, device } = this.#parts;
    const { deviceVotes, deviceCasts } = state.voteCount;
    return deviceVotes > 0 && (!deviceCasts || device.awaitsPoll);
  }

  start(host: ServiceHost): void {
    host.quorum.provide();
    const { behaviour = VOTEQUORUM_BEHAVIOUR, expectedVotesStore = NO_STORE } = this.#options;
    const state = new VoteState(host, expectedVotesStore);
    const notifications = new Notifications(state);
    host.quorum.subscribe(() => {
      if (host.quorum.suspended) notifications.notifyQuorum();
    });
    const decision = new Decision(state, notifications, behaviour.weighTheOtherHalf, this.#options.isQuorate);
    readConfiguration(state, "start", this.#options.onConfigurationFault);
    decision.recalculate();
    const sender = new RingSender(state);
    const device = new QuorumDevice(state, sender, respondStatus, () => expiry.deviceVoted());
    const expiry: QuorumExpiry = new QuorumExpiry(state, decision, device, this.#options);
    host.quorum.subscribe(() => {
      if (host.quorum.quorate) expiry.quorumReported();
    });
    const synchronization = new Synchronization({ state, decision, notifications, sender, device, expiry });
    this.sync = synchronization;
    this.requests = new ClientRequests({ state, notifications, sender, device }).handlers();
    this.messages = new Deliveries({
      state,
      sender,
      decision,
      notifications,
      device,
      synchronization,
    }).handlers();
    const tracksNodeList = this.#options.isQuorate === undefined;
    const watch = new ConfigurationWatch(state, sender, tracksNodeList);
    this.#parts = { state, decision, notifications, sender, device, watch, expiry };
    // The first message of the first ring, before any synchronization.
    sender.ownNodeInfo();
  }

  wouldBeQuorate(nodeIds: readonly number[]): boolean | undefined {
    if (this.#parts === null) return undefined;
    const { state } = this.#parts;
    const { members, quorate, synchronizing, voteCount, quorum } = state;
    // Only the actual decision reflects options such as wait_for_all and auto_tie_breaker.
    const asked = new Set(nodeIds);
    const isThisRing = asked.size === members.length && members.every((id) => asked.has(id));
    if (isThisRing && !synchronizing) return quorate;
    // The device does not vote for an excluded node, and that says nothing about the other side.
    const mayHaveVote = (id: number) => state.find(id)?.has(NODE_FLAG.deviceCastsVote) ?? true;
    const mayCast = voteCount.deviceCasts || (!asked.has(state.us.id) && nodeIds.some(mayHaveVote));
    const deviceVotes = mayCast ? voteCount.deviceVotes : 0;
    return nodeIds.reduce((sum, id) => sum + state.votesOf(id), deviceVotes) >= quorum;
  }

  ringProposed(proposal: Proposal): void {
    const { expireQuorum } = this.#options.behaviour ?? VOTEQUORUM_BEHAVIOUR;
    if (expireQuorum) this.#parts?.expiry.proposed(proposal);
  }

  readNodeList(): void {
    this.#parts?.watch.readAgain(true);
  }

  /** With allow_downscale, announces that this node is leaving, so that the others stop expecting its votes. */
  stop(): void {
    if (this.#parts === null) return;
    const { state, sender, watch } = this.#parts;
    watch.end();
    if (!state.options.allowDownscale) return;
    state.us.setFlag(NODE_FLAG.leaving, true);
    sender.ownNodeInfo();
  }

  configurationChanged({ reason }: ConfigurationChange): void {
    // Messages of the old ring may still be delivered before the synchronization begins.
    this.#parts?.sender.ringChanged();
    // A restored machine continues alone at first. With `two_node` it would be quorate with its outdated state.
    if (reason?.cause.kind === "restored") this.#parts?.decision.restartWait();
  }

  connectionClosed(connection: ServerConnection): void {
    this.#parts?.notifications.remove(connection);
    this.#parts?.device.connectionClosed(connection);
  }
}

interface Parts {
  readonly state: VoteState;
  readonly decision: Decision;
  readonly notifications: Notifications;
  readonly sender: RingSender;
  readonly device: QuorumDevice;
  readonly watch: ConfigurationWatch;
  readonly expiry: QuorumExpiry;
}
