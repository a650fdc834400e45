import { ByteSpan, CodecError } from "@corosync/codec";
import { isLoopback } from "@corosync/config/internal";
import {
  FORMATS,
  messageHandler,
  type RequestResult,
  requestHandler,
  requestHeader,
  responseHeader,
  type ServerConnection,
  type ServiceEngine,
  type ServiceHost,
  type SyncCallbacks,
  type SyncStart,
  sendResponse,
} from "@corosync/engine";
import type { ClusterNode } from "@corosync/executive/internal";
import { allVotes, isMajorityOfNodes, type StoreLink } from "@corosync/replica/internal/link";
import { invariantViolated } from "@corosync/support";
import type { PeerDiscovery } from "./peer-discovery.ts";
import { parsePeer } from "./peer-list.ts";
import {
  awaitedPeers,
  type Names,
  PEER_STATUS,
  PEER_STATUS_ID,
  PEERS_REQUEST,
  PEERS_REQUEST_ID,
  type PeerStatus,
  type PeersState,
  readJson,
  writeJson,
} from "./peer-messages.ts";
import { listProblems } from "./peer-problems.ts";
import {
  ADDRESS_PREFIX,
  recordCommand,
  recordedAddresses,
  requestedVoters,
  VOTERS_KEY,
} from "./peer-record.ts";
import type { Problems } from "./problems.ts";
import { publishNodeList } from "./publish-node-list.ts";

const SERVICE_ID = 63;
/** The ring sequence until the first ring has formed. */
const BEFORE_FIRST_RING = 0;

/** What the service needs of its node. */
export interface PeerEnvironment {
  readonly self: string;
  /** The option `peers`. */
  readonly option: Names;
  readonly problems: Problems;
  readonly store: Pick<StoreLink, "state" | "changed" | "stopped" | "setNodeList" | "propose">;
  readonly discovery: Pick<PeerDiscovery, "address" | "hearsCluster" | "hasWaited" | "setOwn">;
  /** Runs work on the node in a later turn, because the service is called during deliveries. */
  later(work: (node: ClusterNode) => void): void;
}

/** Where an instance stands with its store. */
type Phase =
  /** It has no store. It joins a cluster, or founds one with all other listed instances. */
  | "empty"
  /** It has no store, and was told to found a cluster without the instances that are absent. */
  | "founding"
  /** It has a store that has not been in sync since the start, so its list of voters may be out of date. */
  | "joining"
  | "member"
  /** It was told to go on without a majority. That holds until its store is open, or the client that asked has gone. */
  | "recovering";

/** The present ring. */
interface Ring {
  readonly sequence: number;
  readonly members: readonly number[];
  readonly statuses: Map<number, PeerStatus>;
  /** Whether the statuses are incomplete or out of date, so that this node asks for another ring. */
  isObsolete: boolean;
}

const idOf = (name: string) => parsePeer(name, "peers").nodeId;

/** The last term of each epoch. There are several only when clusters that began apart have met. */
function latestTerms(statuses: Iterable<PeerStatus>) {
  const terms = [...statuses].flatMap(({ term }) => term ?? []);
  return terms.filter((one) => !terms.some((other) => other.epoch === one.epoch && other.term > one.term));
}

/**
 * Whether a ring has a majority of the voters of its members' latest term. A change of the voters is committed on a
 * majority of the old ones, so a ring with such a majority knows of it.
 * @param statuses of all members, by node id
 */
export function isQuorate(statuses: ReadonlyMap<number, PeerStatus>): boolean {
  const terms = latestTerms(statuses.values());
  return terms.length > 0 && terms.every(({ voters }) => isMajorityOfNodes(voters, (id) => statuses.has(id)));
}

/**
 * Connects the node to the voters of its store. It tells the store which voters were asked for, and the ring whether it
 * has a majority of them. For that, each member sends its status before anything else in a ring.
 */
export class PeerService implements ServiceEngine, SyncCallbacks {
  readonly id = SERVICE_ID;
  readonly name = "corosync_peers";
  readonly description = "corosync peer list service";
  readonly subsystem = "PEERS";
  readonly ipcName = "peers";
  readonly unloadPriority = 0;
  readonly formats = FORMATS;
  readonly needsGrowingRingSequence = true;
  readonly requests = [requestHandler(false, (connection, bytes) => this.#request(connection, bytes))];
  readonly messages = [messageHandler(this, (nodeId, bytes) => this.#receive(nodeId, bytes))];
  readonly sync = this;
  host!: ServiceHost;
  #phase: Phase = "empty";
  /** The client that asked for a recovery last. */
  #recoveryClient: ServerConnection | null = null;
  #ring: Ring = { sequence: BEFORE_FIRST_RING, members: [], statuses: new Map(), isObsolete: false };
  /** The epoch in which this run has found or put its address in the store, and that address. */
  #recorded: string | null = null;
  /** The node list in the node's map, as JSON; null until the first is published. */
  #published: string | null = null;

  constructor(readonly environment: PeerEnvironment) {}

  get isQuorate(): boolean {
    return this.#hasAllStatuses && isQuorate(this.#ring.statuses);
  }

  /** The instances that the node should list, with their recorded addresses. */
  get knownPeers(): ReadonlyMap<string, string | null> {
    const { self, option, store } = this.environment;
    const addresses = recordedAddresses(store.state);
    const votes = store.state.lastTerm === null ? [] : allVotes(store.state.lastTerm.voters);
    const voting = [...addresses.keys()].filter((name) => votes.some(([id]) => id === idOf(name)));
    const members = [...this.#ring.statuses.values()].map(({ name }) => name);
    const names = [self, ...option, ...voting, ...(requestedVoters(store.state) ?? []), ...members];
    return new Map(names.sort().map((name) => [name, addresses.get(name) ?? null]));
  }

  start(host: ServiceHost): void {
    this.host = host;
    const { store } = this.environment;
    store.changed = () => {
      if (!store.stopped.aborted) this.#update();
    };
    this.#update();
  }

  /** A recovery that its client has given up must not happen later, when other instances may have come or gone. */
  connectionClosed(connection: ServerConnection): void {
    if (connection !== this.#recoveryClient) return;
    this.#recoveryClient = null;
    if (this.#phase !== "recovering") return;
    this.#phase = "joining";
    if (!this.environment.store.stopped.aborted) this.#update();
  }

  init({ members, ringId }: SyncStart): void {
    this.#ring = { sequence: ringId.sequence, members, statuses: new Map(), isObsolete: false };
    const status = new ByteSpan(writeJson(this.#status(), requestHeader.size));
    const isSent = this.host.multicast(PEER_STATUS_ID, status);
    this.#ring.isObsolete = !isSent;
  }

  process(): boolean {
    return true;
  }

  activate(): void {}

  abort(): void {}

  synchronized(): void {
    if (this.#ring.isObsolete) this.environment.later(({ ring }) => ring.totem.requestRing());
    this.#update();
  }

  get #epochOfOpenStore(): number {
    const term = this.environment.store.state.lastTerm ?? invariantViolated("an open store has no term");
    return term.epoch;
  }

  get #hasAllStatuses(): boolean {
    return this.#ring.statuses.size > 0 && this.#ring.statuses.size === this.#ring.members.length;
  }

  #status(): PeerStatus {
    const { self, option, store } = this.environment;
    const { lastTerm } = store.state;
    const term = lastTerm && { epoch: lastTerm.epoch, term: lastTerm.term, voters: lastTerm.voters };
    return { ring: this.#ring.sequence, name: self, option, term };
  }

  #state(): PeersState {
    const { self, store } = this.environment;
    const { lastTerm, isOpen, readOnlyReason, members: holders } = store.state;
    const { current = [], previous = null } = lastTerm?.voters ?? {};
    const names = new Map([...this.knownPeers.keys()].map((name) => [idOf(name), name]));
    const namesOf = (votes: typeof current) =>
      [...new Set(votes.map(([id]) => names.get(id) ?? `node ${id}`))].sort();
    const latest = latestTerms(this.#currentStatuses.values()).find(({ epoch }) => epoch === lastTerm?.epoch);
    const hasVotes = current.every(
      ([id, holder]) => !this.#ring.members.includes(id) || holders.includes(holder),
    );
    return {
      self,
      voters: namesOf(current),
      latestVoters: latest === undefined ? [] : namesOf(allVotes(latest.voters)),
      members: this.#hasAllStatuses ? [...this.#ring.statuses.values()].map(({ name }) => name).sort() : [],
      requested: requestedVoters(store.state),
      isOpen,
      readOnlyReason,
      isSettled: isOpen && previous === null && hasVotes,
    };
  }

  #receive(nodeId: number, bytes: Uint8Array): void {
    const status = readJson(PEER_STATUS, bytes.subarray(requestHeader.size));
    if (status === null || idOf(status.name) !== nodeId)
      throw new CodecError("peer status", "status", "is malformed");
    if (status.ring === this.#ring.sequence && this.#ring.members.includes(nodeId))
      this.#ring.statuses.set(nodeId, status);
  }

  /** A request for other voters is answered when it is in the log, or with CS_ERR_TRY_AGAIN. */
  #request(connection: ServerConnection, bytes: Uint8Array): RequestResult {
    const request = readJson(PEERS_REQUEST, bytes.subarray(requestHeader.size));
    if (request === null) return "CS_ERR_INVALID_PARAM";
    const { store } = this.environment;
    const { names, isForced, founds, isFirstList } = request;
    const state = this.#state();
    const response = () => writeJson(this.#state(), responseHeader.size);
    if (founds && this.#knowsOfCluster) return "CS_ERR_EXIST";
    if (founds && !this.#hasAllStatuses) return "CS_ERR_TRY_AGAIN";
    if (isForced) this.#recoveryClient = connection;
    if (founds || isForced) {
      this.#phase = founds ? "founding" : "recovering";
      this.#update();
    }
    if (names === undefined) return response();
    if (!state.isOpen || awaitedPeers(names, state).length > 0) return "CS_ERR_TRY_AGAIN";
    store.propose(
      recordCommand(VOTERS_KEY, { epoch: this.#epochOfOpenStore, names }),
      !isFirstList,
      (isApplied) => sendResponse(connection, PEERS_REQUEST_ID, isApplied ? response() : "CS_ERR_TRY_AGAIN"),
    );
    return "pending";
  }

  /** The statuses of the ring's members, with this node's as it is now. */
  get #currentStatuses(): Map<number, PeerStatus> {
    return new Map(this.#ring.statuses).set(this.host.nodeId, this.#status());
  }

  get #knowsOfCluster(): boolean {
    return this.environment.discovery.hearsCluster || latestTerms(this.#currentStatuses.values()).length > 0;
  }

  #update(): void {
    const { store, discovery } = this.environment;
    const state = this.#state();
    this.#phase = this.#nextPhase();
    this.#configureStore(state);
    discovery.setOwn([...this.knownPeers.keys()], store.state.lastTerm !== null);
    this.#recordAddress(state);
    if (this.host.synchronizing && this.#ring.sequence !== BEFORE_FIRST_RING) return;
    this.#publishNodeList(state);
    if (!this.#hasAllStatuses) return;
    this.#replaceObsoleteRing();
    this.#reportProblems(state);
  }

  #nextPhase(): Phase {
    const { lastTerm, isOpen } = this.environment.store.state;
    const phase = this.#phase;
    if (isOpen) return "member";
    if (lastTerm === null) return phase === "founding" && !this.#knowsOfCluster ? phase : "empty";
    return phase === "member" || phase === "recovering" ? phase : "joining";
  }

  /** An absent instance may have data, so a cluster is founded only when every listed one has reported having none. */
  #mayFound(absent: Names): boolean {
    const { option, discovery } = this.environment;
    if (this.#phase === "founding") return true;
    if (this.#knowsOfCluster || absent.length > 0) return false;
    // An instance that lists only itself waits first, because its cluster may have grown and needs time to find it.
    return option.length > 1 || isLoopback(discovery.address) || discovery.hasWaited;
  }

  #configureStore({ members, requested, isOpen }: PeersState): void {
    const { option, store } = this.environment;
    const peers = [...this.knownPeers.keys()].map((name) => parsePeer(name, "peers"));
    const absent = option.filter((name) => !members.includes(name));
    const [latest] = latestTerms(this.#currentStatuses.values());
    // An option that is out of date must not let a minority recover, so it counts only for a new cluster.
    const voters = latest?.voters.current.map(([nodeId]) => nodeId) ?? option.map(idOf);
    const isForced = this.#phase === "recovering";
    store.setNodeList({
      addresses: new Map(peers.map(({ nodeId, host }) => [nodeId, host])),
      names: new Map(peers.map(({ nodeId, name }) => [nodeId, name])),
      voters: isForced || this.#phase === "founding" ? [this.host.nodeId] : voters,
      mayCreate: this.#mayFound(absent),
      absent: absent.map(idOf),
      request: {
        termId: store.state.lastTerm?.id ?? null,
        nodes: isOpen ? (requested?.map(idOf) ?? null) : null,
        isForced,
      },
    });
  }

  #recordAddress({ self, voters, isOpen }: PeersState): void {
    const { store, discovery } = this.environment;
    if (!isOpen || !voters.includes(self)) return;
    const recorded = `${this.#epochOfOpenStore} ${discovery.address}`;
    if (this.#recorded === recorded) return;
    this.#recorded = recorded;
    if (this.knownPeers.get(self) === discovery.address) return;
    store.propose(recordCommand(ADDRESS_PREFIX + self, discovery.address), false, (isApplied) => {
      if (!isApplied) this.#recorded = null;
    });
  }

  #publishNodeList(state: PeersState): void {
    const { self, option, store, later } = this.environment;
    const voters = store.state.lastTerm === null ? option : state.voters;
    const names = [...this.knownPeers.keys()].filter((name) =>
      [self, ...voters, ...state.members].includes(name),
    );
    const text = JSON.stringify([names, voters]);
    if (text === this.#published) return;
    this.#published = text;
    const peers = names.map((name) => parsePeer(name, "peers"));
    publishNodeList(this.host.map, peers, { ...state, voters });
    later(({ votequorum }) => votequorum.readNodeList());
  }

  /** The quorum of a ring is decided at its start, so news that would change it needs another ring. */
  #replaceObsoleteRing(): void {
    const { store, later } = this.environment;
    if (this.#ring.isObsolete) return;
    const { term: reported } =
      this.#ring.statuses.get(this.host.nodeId) ?? invariantViolated("the ring lacks this node's status");
    const hasOtherEpoch = reported !== null && reported.epoch !== store.state.lastTerm?.epoch;
    this.#ring.isObsolete = hasOtherEpoch || isQuorate(this.#currentStatuses) !== this.isQuorate;
    if (this.#ring.isObsolete) later(({ ring }) => ring.totem.requestRing());
  }

  #reportProblems(state: PeersState): void {
    const { option, discovery, problems } = this.environment;
    // A new instance has no problem until the others have had time to answer.
    if (this.#phase === "empty" && !discovery.hasWaited) return;
    const node = { isQuorate: this.isQuorate, hasOpened: this.#phase === "member" };
    problems.replace("peers.", listProblems(state, option, [...this.#currentStatuses.values()], node));
  }
}
