import { ByteSpan, CodecError } from "@corosync/codec";
import { isLoopback } from "@corosync/config/internal";
import type { ClusterNode } from "@corosync/executive/internal";
import { allVotes, isMajorityOfNodes, type StoreLink } from "@corosync/replica/internal/link";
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
} from "@corosync/service";
import type { PeerDiscovery } from "./peer-discovery.ts";
import { parsePeer } from "./peer-list.ts";
import {
  awaitedPeers,
  type Names,
  PEER_STATUS,
  PEERS_REQUEST,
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
  readonly id = 63;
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
  readonly #statuses = new Map<number, PeerStatus>();
  /** Whether the store has been in sync since the start. */
  hasOpened = false;
  #ring = 0;
  #members: readonly number[] = [];
  #needsRing = false;
  #mayCreate = false;
  #isForced = false;
  #hasRecordedAddress = false;
  #published = "";

  constructor(readonly environment: PeerEnvironment) {}

  get isQuorate(): boolean {
    return this.#hasAllStatuses && isQuorate(this.#statuses);
  }

  /** The instances that the node should list, with their recorded addresses. */
  get knownPeers(): ReadonlyMap<string, string | null> {
    const { self, option, store } = this.environment;
    const addresses = recordedAddresses(store.state);
    const votes = store.state.lastTerm === null ? [] : allVotes(store.state.lastTerm.voters);
    const voting = [...addresses.keys()].filter((name) => votes.some(([id]) => id === idOf(name)));
    const members = [...this.#statuses.values()].map(({ name }) => name);
    const names = [self, ...option, ...voting, ...(requestedVoters(store.state) ?? []), ...members];
    return new Map(names.sort().map((name) => [name, addresses.get(name) ?? null]));
  }

  start(host: ServiceHost): void {
    this.host = host;
    const { store } = this.environment;
    store.changed = () => store.stopped.aborted || this.#update();
    this.#update();
  }

  init({ members, ringId }: SyncStart): void {
    this.#ring = ringId.sequence;
    this.#members = members;
    this.#statuses.clear();
    this.#needsRing = !this.host.multicast(0, new ByteSpan(writeJson(this.#status(), requestHeader.size)));
  }

  process(): boolean {
    return true;
  }

  activate(): void {}

  abort(): void {}

  synchronized(): void {
    if (this.#needsRing) this.environment.later(({ ring }) => ring.totem.requestRing());
    this.#update();
  }

  get #hasAllStatuses(): boolean {
    return this.#statuses.size > 0 && this.#statuses.size === this.#members.length;
  }

  #status(): PeerStatus {
    const { self, option, store } = this.environment;
    const { lastTerm } = store.state;
    const term = lastTerm && { epoch: lastTerm.epoch, term: lastTerm.term, voters: lastTerm.voters };
    return { ring: this.#ring, name: self, option, term };
  }

  #state(): PeersState {
    const { self, store } = this.environment;
    const { lastTerm, isOpen, members: holders } = store.state;
    const { current = [], previous = null } = lastTerm?.voters ?? {};
    const names = new Map([...this.knownPeers.keys()].map((name) => [idOf(name), name]));
    const hasVotes = current.every(([id, holder]) => !this.#members.includes(id) || holders.includes(holder));
    return {
      self,
      voters: current.map(([id]) => names.get(id) ?? `node ${id}`).sort(),
      members: this.#hasAllStatuses ? [...this.#statuses.values()].map(({ name }) => name).sort() : [],
      requested: requestedVoters(store.state),
      isOpen,
      isSettled: isOpen && previous === null && hasVotes,
    };
  }

  #receive(nodeId: number, bytes: Uint8Array): void {
    const status = readJson(PEER_STATUS, bytes.subarray(requestHeader.size));
    if (status === null || idOf(status.name) !== nodeId)
      throw new CodecError("peer status", "status", "is malformed");
    if (status.ring === this.#ring && this.#members.includes(nodeId)) this.#statuses.set(nodeId, status);
  }

  /** A request for other voters is answered when it is in the log, or with CS_ERR_TRY_AGAIN. */
  #request(connection: ServerConnection, bytes: Uint8Array): RequestResult {
    const request = readJson(PEERS_REQUEST, bytes.subarray(requestHeader.size));
    if (request === null) return "CS_ERR_INVALID_PARAM";
    const { store } = this.environment;
    const { names, isForced } = request;
    const state = this.#state();
    const response = () => writeJson(this.#state(), responseHeader.size);
    this.#isForced ||= isForced === true && !state.isOpen;
    if (isForced) this.#update();
    if (names === undefined) return response();
    if (!state.isOpen || awaitedPeers(names, state).length > 0) return "CS_ERR_TRY_AGAIN";
    store.propose(
      recordCommand(VOTERS_KEY, { epoch: store.state.lastTerm!.epoch, names }),
      true,
      (isApplied) => sendResponse(connection, 0, isApplied ? response() : "CS_ERR_TRY_AGAIN"),
    );
    return "pending";
  }

  #update(): void {
    const { self, option, store, discovery, problems, later } = this.environment;
    const state = this.#state();
    const own = this.#status();
    const statuses = new Map(this.#statuses).set(this.host.nodeId, own);
    const peers = [...this.knownPeers.keys()].map((name) => parsePeer(name, "peers"));
    const [latest] = latestTerms(statuses.values());
    if (own.term === null) {
      const isNew = this.#hasAllStatuses && latest === undefined && !discovery.hearsCluster;
      // A list of one is always complete, also when its instance has lost its directory and the cluster has grown.
      const mayHurry = option.length > 1 || isLoopback(discovery.address);
      const isComplete = mayHurry && option.every((name) => state.members.includes(name));
      this.#mayCreate = isNew && (discovery.hasWaited || isComplete);
    }
    this.hasOpened ||= state.isOpen;
    this.#isForced &&= !state.isOpen;
    const voters = latest?.voters.current.map(([nodeId]) => nodeId) ?? option.map(idOf);
    const nodes = state.isOpen ? (state.requested?.map(idOf) ?? null) : null;
    store.setNodeList({
      addresses: new Map(peers.map(({ nodeId, host }) => [nodeId, host])),
      names: new Map(peers.map(({ nodeId, name }) => [nodeId, name])),
      // An option that is out of date must not let a minority recover, so it counts only for a new cluster.
      voters: this.#isForced ? [this.host.nodeId] : voters,
      mayCreate: this.#mayCreate,
      request: { termId: store.state.lastTerm?.id ?? null, nodes, isForced: this.#isForced },
    });
    discovery.setOwn([...this.knownPeers.keys()], own.term !== null);
    if (state.isOpen && state.voters.includes(self) && !this.#hasRecordedAddress) {
      this.#hasRecordedAddress = true;
      if (this.knownPeers.get(self) !== discovery.address)
        store.propose(recordCommand(ADDRESS_PREFIX + self, discovery.address), false, () => undefined);
    }
    if (this.host.synchronizing && this.#ring !== 0) return;
    const shown = { ...state, voters: own.term === null ? option : state.voters };
    const listed = peers.filter(({ name }) => [self, ...shown.voters, ...state.members].includes(name));
    if (this.#published !== JSON.stringify([listed, shown.voters])) {
      this.#published = JSON.stringify([listed, shown.voters]);
      publishNodeList(this.host.map, listed, shown);
      later(({ votequorum }) => votequorum.readNodeList());
    }
    if (!this.#hasAllStatuses) return;
    // The quorum of a ring is decided at its start.
    const reported = this.#statuses.get(this.host.nodeId)!.term;
    if ((reported !== null && reported.epoch !== own.term?.epoch) || isQuorate(statuses) !== this.isQuorate) {
      if (!this.#needsRing) later(({ ring }) => ring.totem.requestRing());
      this.#needsRing = true;
    }
    // A new instance has no problem until the others have had time to answer.
    if (own.term !== null || discovery.hasWaited)
      problems.replace("peers.", listProblems(state, option, [...statuses.values()], this));
  }
}
