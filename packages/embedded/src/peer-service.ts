import { ByteSpan, CodecError } from "@corosync/codec";
import type { StoreLink } from "@corosync/replica/internal/link";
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
  readonly store: StoreLink;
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

  constructor(environment: PeerEnvironment) {
    this.#environment = environment;
    this.#record = new PeerRecord(environment.store);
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
      store.propose(this.#record.requesting(names, option), true, (isApplied) => {
        if (isApplied) this.#calls.set(resolve, names);
        else resolve(this.setPeers(names));
      });
    });
  }

  start(host: ServiceHost): void {
    this.host = host;
    host.setTimer(FOUNDING_DELAY_MS, () => {
      this.#hasWaited = true;
      this.#update();
    });
    const { store } = this.#environment;
    store.changed = () => store.stopped.aborted || this.#update();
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
    const { lastTerm } = store.state;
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
    store.setNodeList({
      addresses: new Map(peers.map(({ nodeId, host }) => [nodeId, host])),
      names: new Map(peers.map(({ nodeId, name }) => [nodeId, name])),
      voters: wanted.map(idOf),
      mayCreate: term !== null || (isNew && (isComplete || this.#hasWaited)),
    });
    discovery.setOwn(
      peers.map(({ name }) => name),
      term !== null,
    );
    if (store.state.isOpen) this.#advance(own);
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
    if (!store.state.isOpen && (this.isQuorate || !this.#hasWaited)) return;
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

  /** Records this instance's option, and ends the calls of `setPeers` whose change is committed. */
  #advance({ name, option }: PeerStatus): void {
    const recording = this.#isRecording ? null : this.#record.recording(name, option);
    if (recording !== null) {
      this.#isRecording = true;
      this.#environment.store.propose(recording, false, () => {
        this.#isRecording = false;
      });
    }
    const { requested } = this.#record;
    for (const [settle, names] of this.#calls) {
      const isReplaced = `${requested}` !== `${names}`;
      if (!isReplaced && !this.#hasMoved(names.map(idOf))) continue;
      this.#calls.delete(settle);
      settle(isReplaced ? requested : null);
    }
  }

  /** A listed instance that is still catching up has no vote yet, and the others could not do without one of theirs. */
  #hasMoved(nodes: readonly number[]): boolean {
    const { lastTerm, isOpen, members } = this.#environment.store.state;
    if (lastTerm === null) return false;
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
