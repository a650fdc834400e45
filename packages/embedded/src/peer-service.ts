import { ByteSpan, CodecError } from "@corosync/codec";
import type { NodeList, Store } from "@corosync/replica/internal/engine";
import {
  messageHandler,
  requestHeader,
  type ServiceEngine,
  type ServiceHost,
  type SyncCallbacks,
  type SyncStart,
} from "@corosync/service";
import { parsePeer } from "./peer-list.ts";
import { listProblems } from "./peer-problems.ts";
import { PeerRecord } from "./peer-record.ts";
import { isQuorate, type Names, PEER_STATUS, type PeerStatus, readJson } from "./peer-status.ts";
import type { Problems } from "./problems.ts";
import { publishNodeList } from "./publish-node-list.ts";

/** How long new instances wait for an absent one, which may belong to a cluster, before they begin their own. */
const FOUNDING_DELAY_MS = 2000;
const STATUS_MESSAGE = 0;

/** What the service needs of its node. */
export interface PeerEnvironment {
  readonly self: string;
  /** The option `peers`. */
  readonly option: Names;
  readonly problems: Problems;
  readonly store: Store;
  readonly discovery: { readonly hearsCluster: boolean; setOwn(names: Names, isInCluster: boolean): void };
  /** Asks for a new ring, in which the members report their statuses again. */
  requestRing(): void;
}

const idOf = (name: string) => parsePeer(name, "peers").nodeId;
const isSameSet = (one: readonly number[], other: readonly number[]) =>
  one.length === other.length && one.every((id) => other.includes(id));

/**
 * Connects the node to the voters of its store. It tells the store which voters this instance wants, and the ring whether
 * it has a majority of them. For that, each member sends its status before anything else in a ring.
 */
export class PeerService implements ServiceEngine, SyncCallbacks {
  readonly id = 63;
  readonly name = "corosync_peers";
  readonly description = "corosync peer list service";
  readonly subsystem = "PEERS";
  readonly ipcName = null;
  readonly unloadPriority = 0;
  readonly needsGrowingRingSequence = true;
  readonly requests = [];
  readonly messages = [messageHandler(this, (nodeId, bytes) => this.#receive(nodeId, bytes))];
  readonly sync = this;
  host!: ServiceHost;
  /** The node's other stores, and the voters that they follow. */
  readonly #otherStores = new Set<Store>();
  #nodeList!: NodeList;
  readonly #environment: PeerEnvironment;
  readonly #record: PeerRecord;
  readonly #statuses = new Map<number, PeerStatus>();
  /** The calls of `setPeers` whose lists are in the log. */
  readonly #calls = new Map<(replacedBy: Names | null) => void, Names>();
  #ring = 0;
  #members: readonly number[] = [];
  #needsRing = false;
  /** Whether the others have had time to answer since this node started. */
  #hasWaited = false;
  #isRecording = false;
  #isChanged = false;

  constructor(environment: PeerEnvironment) {
    this.#environment = environment;
    this.#record = new PeerRecord(environment.store.state);
  }

  get isQuorate(): boolean {
    return this.#hasAllStatuses && isQuorate(this.#statuses);
  }

  /** The names that the node should list from its start. */
  get knownNames(): Names {
    const { self, option } = this.#environment;
    return [
      ...new Set([self, ...this.#record.wantedBy(self, option), ...this.#namesOf(this.#status().term)]),
    ];
  }

  /** Resolves with null when the list is the store's, or with the list of a call that has replaced it. */
  setPeers(names: Names): Promise<Names | null> {
    const { store, option } = this.#environment;
    return new Promise((resolve) => {
      store.propose(this.#record.requesting(names, option), true, (outcome) => {
        if (outcome === "unknown") queueMicrotask(() => resolve(this.setPeers(names)));
        else this.#calls.set(resolve, names);
      });
    });
  }

  /** Makes another store follow the voters of the node's own. */
  adopt(store: Store): void {
    this.#otherStores.add(store);
    this.#updateOther(store);
    let isRecorded = store.settings.storage === false || this.#record.stores.includes(store.settings.store);
    const flushed = (isTick: boolean) => {
      if (isTick && store.replica.lastTerm === null) this.#updateOther(store);
      if (isRecorded || !store.replica.isOpen) return;
      isRecorded = true;
      this.#environment.store.propose(this.#record.recordingStore(store.settings.store), false, (outcome) => {
        isRecorded = outcome !== "unknown";
      });
    };
    store.listeners.add({ flushed });
    void store.released.finally(() => this.#otherStores.delete(store));
  }

  start(host: ServiceHost): void {
    this.host = host;
    const { state, replica, listeners } = this.#environment.store;
    host.setTimer(FOUNDING_DELAY_MS, () => {
      this.#hasWaited = this.#isChanged = true;
    });
    state.observers.add({
      isWatched: (namespace) => namespace === "",
      changed: () => {
        this.#isChanged = true;
      },
    });
    let [lastTerm, wasOpen] = [replica.lastTerm, false];
    listeners.add({
      flushed: (isTick) => {
        const isSame = lastTerm === replica.lastTerm && wasOpen === replica.isOpen && !this.#isChanged;
        [lastTerm, wasOpen] = [replica.lastTerm, replica.isOpen];
        // Announcements and the arrival of members are not reported, so whatever waits for them is polled.
        if (!isSame || (isTick && (lastTerm === null || this.#calls.size > 0))) this.#update();
      },
    });
    this.#update();
  }

  init({ members, ringId }: SyncStart): void {
    this.#ring = ringId.sequence;
    this.#members = members;
    this.#statuses.clear();
    const text = new TextEncoder().encode(JSON.stringify(this.#status()));
    const message = new Uint8Array(requestHeader.size + text.length);
    message.set(text, requestHeader.size);
    this.#needsRing = !this.host.multicast(STATUS_MESSAGE, new ByteSpan(message));
  }

  process(): boolean {
    return true;
  }

  activate(): void {}

  abort(): void {}

  synchronized(): void {
    if (this.#needsRing) this.#environment.requestRing();
    this.#update();
  }

  get #hasAllStatuses(): boolean {
    return this.#statuses.size > 0 && this.#statuses.size === this.#members.length;
  }

  #status(): PeerStatus {
    const { self, option, store } = this.#environment;
    const { lastTerm } = store.replica;
    const nodesOf = (votes: readonly (readonly [number, string])[] | null) =>
      votes?.map(([nodeId]) => nodeId) ?? [];
    const term = lastTerm && {
      epoch: lastTerm.epoch,
      number: lastTerm.term,
      current: nodesOf(lastTerm.voters.current),
      previous: nodesOf(lastTerm.voters.previous),
    };
    return { ring: this.#ring, name: self, option, term };
  }

  #receive(nodeId: number, bytes: Uint8Array): void {
    const status = readJson(PEER_STATUS, bytes.subarray(requestHeader.size));
    if (status === null || idOf(status.name) !== nodeId)
      throw new CodecError("peer status", "status", "is malformed");
    if (status.ring === this.#ring && this.#members.includes(nodeId)) this.#statuses.set(nodeId, status);
  }

  /** The names of a term's voters, as far as any list has them. */
  #namesOf(term: PeerStatus["term"]): Names {
    const options = [...this.#statuses.values()].flatMap(({ option }) => option);
    const names = new Set([...this.#environment.option, ...this.#record.names, ...options]);
    return [...names].filter((name) =>
      [...(term?.current ?? []), ...(term?.previous ?? [])].includes(idOf(name)),
    );
  }

  #update(): void {
    const { self, option, store, discovery, problems } = this.#environment;
    this.#isChanged = this.host.synchronizing && this.#hasAllStatuses;
    const own = this.#status();
    const others = [...this.#statuses.values()];
    const { term } = own;
    const wanted = this.#record.wantedBy(self, option);
    const voting = term === null ? wanted : this.#namesOf(term);
    const agreed = voting.filter((name) => term?.current.includes(idOf(name)) ?? true).sort();
    const names = [...new Set([self, ...voting, ...others.map(({ name }) => name)])].sort();
    const peers = [...new Set([...names, ...wanted])].map((name) => parsePeer(name, "peers"));
    const isNew =
      this.#hasAllStatuses && !discovery.hearsCluster && others.every((other) => other.term === null);
    const isComplete = option.every((name) => this.#members.includes(idOf(name)));
    const list = {
      addresses: new Map(peers.map(({ nodeId, host }) => [nodeId, host])),
      names: new Map(peers.map(({ nodeId, name }) => [nodeId, name])),
    };
    store.setNodeList({
      ...list,
      voters: wanted.map(idOf),
      mayCreate: term !== null || (isNew && (isComplete || this.#hasWaited)),
    });
    this.#nodeList = {
      ...list,
      voters: term?.current ?? wanted.map(idOf),
      mayCreate: term?.previous.length === 0,
    };
    for (const other of this.#otherStores) this.#updateOther(other);
    discovery.setOwn(
      peers.map(({ name }) => name),
      term !== null,
    );
    if (store.replica.isOpen) this.#advance(own);
    if (this.host.synchronizing && this.#ring !== 0) return;
    publishNodeList(this.host.map, self, names, agreed);
    if (!this.#hasAllStatuses) return;
    // The quorum of a ring is decided at its start.
    const reported = this.#statuses.get(this.host.nodeId)!.term;
    const isOutdated = reported !== null && reported.epoch !== term?.epoch;
    if (isOutdated || isQuorate(new Map(this.#statuses).set(this.host.nodeId, own)) !== this.isQuorate) {
      if (!this.#needsRing) this.#environment.requestRing();
      this.#needsRing = true;
    }
    // An instance that has just started, and has not caught up yet, may not know the cluster's latest list.
    if (!store.replica.isOpen && (this.isQuorate || !this.#hasWaited)) return;
    const wishes = new Map(
      others.map((other) => [other.name, this.#record.wantedBy(other.name, other.option)]),
    );
    const absent = this.isQuorate ? [] : voting.filter((name) => !wishes.has(name));
    const { requested } = this.#record;
    problems.replace(
      "peers.",
      listProblems({ self, option, agreed, requested, wishes, absent, hasCluster: term !== null }),
    );
  }

  /** A store that was closed while the voters changed may be on none of the new ones, which must not create it again. */
  #updateOther(other: Store): void {
    const { replica, settings } = other;
    const isNew = this.#environment.store.replica.isOpen && !this.#record.stores.includes(settings.store);
    const mayCreate = replica.lastTerm !== null || replica.recovers || isNew;
    other.setNodeList({ ...this.#nodeList, mayCreate: this.#nodeList.mayCreate && mayCreate });
  }

  /** Records this instance's option, and ends the calls of `setPeers` whose change is committed. */
  #advance({ name, option }: PeerStatus): void {
    const recording = this.#isRecording ? null : this.#record.recording(name, option);
    if (recording !== null) {
      this.#isRecording = true;
      this.#environment.store.propose(recording, false, () => {
        this.#isRecording = false;
        this.#isChanged = true;
      });
    }
    const { requested } = this.#record;
    const stores = [this.#environment.store, ...this.#otherStores];
    for (const [settle, names] of this.#calls) {
      const isReplaced = `${requested}` !== `${names}`;
      const isDone = stores.every((store) => this.#hasMoved(store, names.map(idOf)));
      if (!isReplaced && !isDone) continue;
      this.#calls.delete(settle);
      const closed = this.#record.stores.filter(
        (one) => !stores.some(({ settings }) => settings.store === one),
      );
      if (!isReplaced && closed.length > 0)
        this.#environment.problems.warn(
          `peers: setPeers has not waited for the stores that are closed here: "${closed.join('", "')}". To keep their data, open them on all instances and call it again before you stop any.`,
        );
      settle(isReplaced ? requested : null);
    }
  }

  /** A listed instance that is still catching up has no vote yet, and the others could not do without one of theirs. */
  #hasMoved({ replica, settings }: Store, nodes: readonly number[]): boolean {
    const { lastTerm, isOpen, members } = replica;
    if (settings.nodes !== null) return true;
    // Without a term it has yet to be fetched, unless an election has found that it has never been created.
    if (lastTerm === null) return replica.readOnlyReason?.code === "noProgram";
    const { current, previous } = lastTerm.voters;
    const holdsVote = ([nodeId, holder]: (typeof current)[number]) =>
      !this.#members.includes(nodeId) || members.includes(holder);
    return (
      isOpen &&
      previous === null &&
      current.every(holdsVote) &&
      isSameSet(
        current.map(([nodeId]) => nodeId),
        nodes,
      )
    );
  }
}
