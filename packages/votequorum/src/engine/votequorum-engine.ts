import type { MessageHandler, RequestHandler, ServiceEngine, ServiceHost } from "@corosync/engine";
import type { PeerCredentials, ServerConnection } from "@corosync/ipc";
import type { ConfigurationChange, Proposal } from "@corosync/virtual-synchrony";
import { NODE_FLAG, VOTEQUORUM_SERVICE_ID } from "../protocol/message-ids.ts";
import { VOTEQUORUM_BEHAVIOUR, type VotequorumBehaviour } from "../votequorum-behaviour.ts";
import { ClientRequests, respondStatus } from "./client-requests.ts";
import { type QuorumConfigurationFault, readConfiguration } from "./configuration.ts";
import { ConfigurationWatch } from "./configuration-watch.ts";
import { Decision } from "./decision.ts";
import { Deliveries } from "./deliveries.ts";
import { ExtraInformationEvents } from "./extra-information-events.ts";
import { Notifications } from "./notifications.ts";
import { QuorumDevice } from "./quorum-device.ts";
import { type ExpiryListener, QuorumExpiry } from "./quorum-expiry.ts";
import { RingSender } from "./ring-sender.ts";
import { Synchronization } from "./synchronization.ts";
import type { ExpectedVotesStore } from "./vote-settings.ts";
import { VoteState } from "./vote-state.ts";

const NO_STORE: ExpectedVotesStore = { load: () => 0, save: () => undefined };

/** Options of `createVotequorumEngine`. */
export interface VotequorumEngineOptions extends ExpiryListener {
  /**
   * The store that keeps the expected votes across restarts when `expected_votes_tracking` is in effect. Without a
   * store, the tracked value is lost when the engine stops.
   */
  readonly expectedVotesStore?: ExpectedVotesStore;
  /** Selects which defects of C Corosync the engine avoids. By default, it avoids all of them. */
  readonly behaviour?: VotequorumBehaviour;
  /**
   * Called for each problem that the engine finds in the quorum settings at startup. If the engine refuses to start,
   * the last problem reported is the reason.
   */
  readonly onConfigurationFault?: (fault: QuorumConfigurationFault) => void;
  /**
   * A function that decides whether the ring is quorate, instead of the vote count. The function must return the same
   * answer on all members. The answer must not change between votequorum's round of the synchronization and the next
   * ring change.
   *
   * With this option, the engine rereads the nodelist only when `readNodeList` is called.
   */
  readonly isQuorate?: (() => boolean) | undefined;
  /**
   * A function that finds out whether a client's process uses the libvotequorum of Corosync 3.2 or later. The function
   * must not reject. Older libraries fail on the event about a quorum device's extra information. Without this option,
   * a client gets that event only after it has made a request about extra information.
   */
  readonly hasNewLibrary?: ((client: PeerCredentials) => Promise<boolean>) | undefined;
}

/** A snapshot of votequorum's state on this node, for the simulator's checks. */
export interface VotequorumView {
  readonly quorate: boolean;
  readonly quorum: number;
  readonly expectedVotes: number;
  readonly waitForAllStatus: boolean;
  readonly members: readonly number[];
  /** The number of nodes that this node has ever seen. */
  readonly knownNodes: number;
  readonly trackers: number;
}

/** The votequorum service engine, with a view of its state for simulations. */
export interface VotequorumServiceEngine extends ServiceEngine {
  /** The current state, or null before the engine has started. */
  readonly view: VotequorumView | null;
  /** True if a quorum device is configured, but has not voted for this node in the current ring. */
  readonly lacksDeviceVote: boolean;
  /**
   * Rereads the votes from the nodelist in the configuration map. If the engine was created with the option
   * `isQuorate`, call this method after changing the nodelist.
   */
  readNodeList(): void;
  /**
   * Returns true if the given nodes together have the votes that are currently needed for quorum. Returns undefined if
   * the engine is not running. If the nodes are exactly the members of the current ring and its synchronization has
   * ended, returns whether that ring actually is quorate.
   *
   * The votes of the quorum device count while the device is voting for this node. If `nodeIds` does not include this
   * node, the device's votes also count unless every given node is known to have lacked the device's vote.
   *
   * A node that has never been a member counts with the votes that the nodelist gives it, or else with one vote.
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
    const notifications = new Notifications(state, new ExtraInformationEvents(this.#options.hasNewLibrary));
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
