import { ByteSpan, CodecError } from "@corosync/codec";
import { defaultLeaseMs } from "@corosync/lock";
import {
  messageHandler,
  requestHeader,
  type ServiceEngine,
  type ServiceHost,
  type SyncCallbacks,
  type SyncStart,
} from "@corosync/service";
import * as v from "valibot";
import { parsePeer } from "./peer-list.ts";
import { listProblems } from "./peer-problems.ts";
import { PEER_STATUS, readJson } from "./peer-status.ts";
import type { Problems } from "./problems.ts";
import { publishNodeList } from "./publish-node-list.ts";
import type { SavedPeers } from "./state-directory.ts";
import { byAge, completed, type Decision, decide, isSame, type Names, type PeerStatus } from "./voters.ts";

/** How long new instances wait for an absent one, which may belong to a cluster, before they begin their own. */
const FOUNDING_DELAY_MS = 2000;
/** The interval at which a node without a cluster checks whether it may begin one. */
const FOUNDING_CHECK_MS = 250;
const STATUS_MESSAGE = 0;

/** What the service needs of its node. */
export interface PeerEnvironment {
  readonly self: string;
  readonly problems: Problems;
  readonly store: { readonly saved: SavedPeers; save(change: Partial<SavedPeers>): void };
  readonly discovery: { readonly hearsCluster: boolean; setOwn(names: Names, isInCluster: boolean): void };
  /** Asks for a new ring, in which the members report their statuses again. */
  requestRing(): void;
  /** Stops the node, because the store has failed. */
  fail(error: Error): void;
}

/** A call of `setPeers` that waits. */
interface Call {
  readonly names: Names;
  /** Whether a ring has made the list the one that its members want. */
  isTakenUp: boolean;
  settle(replacedBy: Names | null): void;
}

/**
 * The service by which the instances agree on their voters. Each member sends its status before anything else in a
 * ring, so all have decided, and stored the result, before votequorum asks whether the ring is quorate.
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
  readonly #statuses = new Map<number, PeerStatus>();
  #ring = 0;
  #members: readonly number[] = [];
  #isSent = false;
  /** Null until all members have reported. */
  #decision: Decision | null = null;
  #hasFailed = false;
  /** Whether the others have had time to answer since this node started. */
  #hasWaited = false;
  /** The version whose change is known to be agreed, and is about to be completed. */
  #completing = 0;
  #calls: readonly Call[] = [];

  constructor(environment: PeerEnvironment) {
    this.#environment = environment;
  }

  get isQuorate(): boolean {
    return this.#decision?.isQuorate ?? false;
  }

  /** Resolves with null when the list is the cluster's, or with the list of a call that has replaced it. */
  setPeers(names: Names): Promise<Names | null> {
    return new Promise((resolve) => {
      const same = this.#calls.find((call) => isSame(call.names, names));
      if (same === undefined) for (const call of this.#calls) call.settle(names);
      const call: Call = {
        names,
        isTakenUp: same?.isTakenUp ?? false,
        settle: (replacedBy) => {
          this.#calls = this.#calls.filter((other) => other !== call);
          resolve(replacedBy);
        },
      };
      this.#calls = [...this.#calls, call];
      // A program may well call this on every instance, or again and again with the same list.
      const isWanted = this.#reported.every(({ wanted }) => isSame(wanted, names));
      call.isTakenUp ||= this.isQuorate && isWanted;
      if (call.isTakenUp) this.#settleCalls();
      else if (same === undefined) this.#environment.requestRing();
    });
  }

  start(host: ServiceHost): void {
    this.host = host;
    host.setTimer(FOUNDING_DELAY_MS, () => {
      this.#hasWaited = true;
      if (!host.synchronizing) this.#publish();
    });
    this.#publish();
    this.#awaitFounding();
  }

  init({ members, ringId }: SyncStart): void {
    this.#ring = ringId.sequence;
    this.#members = members;
    this.#statuses.clear();
    this.#decision = null;
    const text = new TextEncoder().encode(JSON.stringify({ ring: this.#ring, status: this.#status() }));
    const message = new Uint8Array(requestHeader.size + text.length);
    message.set(text, requestHeader.size);
    this.#isSent = this.host.multicast(STATUS_MESSAGE, new ByteSpan(message));
  }

  /** The barrier that follows tells the others that this member has stored the decision. */
  process(): boolean {
    return !this.#hasFailed;
  }

  activate(): void {
    const voters = this.#decision?.voters;
    if (!this.isQuorate || voters?.previous == null || voters.version === this.#completing) return;
    this.#completing = voters.version;
    // A lease that only a majority of the previous list has confirmed must run out while that list still counts.
    this.host.setTimer(defaultLeaseMs(this.host), () => this.#complete(voters.version));
  }

  abort(): void {}

  synchronized(): void {
    if (!this.#isSent) this.#environment.requestRing();
    this.#publish();
    this.#settleCalls();
  }

  #status(): PeerStatus {
    const { self, store, discovery } = this.#environment;
    const { wanted, voters } = store.saved;
    return {
      name: self,
      wanted,
      request: this.#calls.find(({ isTakenUp }) => !isTakenUp)?.names ?? null,
      voters,
      founding: discovery.hearsCluster ? "never" : this.#hasWaited ? "majority" : "all",
    };
  }

  /** The statuses that have arrived, as the decision has changed them. */
  get #reported(): readonly PeerStatus[] {
    const { requested = null, voters = null } = this.#decision ?? {};
    return this.#members.flatMap((nodeId) => {
      const status = this.#statuses.get(nodeId);
      if (status === undefined) return [];
      const taken = requested === null ? {} : { wanted: requested, request: null };
      return { ...status, ...taken, voters: voters ?? status.voters };
    });
  }

  #receive(nodeId: number, bytes: Uint8Array): void {
    const schema = v.object({ ring: v.number(), status: PEER_STATUS });
    const { ring, status } = readJson(schema, bytes.subarray(requestHeader.size)) ?? {};
    if (status === undefined || parsePeer(status.name, "peers").nodeId !== nodeId)
      throw new CodecError("peer status", "status", "is malformed");
    if (ring !== this.#ring || this.#decision !== null || !this.#members.includes(nodeId)) return;
    this.#statuses.set(nodeId, status);
    if (this.#statuses.size < this.#members.length) return;
    const decision = decide(this.#reported, this.#ring);
    const { voters, requested } = decision;
    const own = this.#environment.store.saved.voters;
    // This node may have completed a change since it sent its status.
    const isNewer = voters !== null && (own === null || byAge(voters, own) > 0);
    if (!this.#save({ ...(isNewer && { voters }), ...(requested && { wanted: requested }) })) return;
    this.#decision = decision;
    const sent = this.#statuses.get(this.host.nodeId)?.request;
    for (const call of this.#calls)
      call.isTakenUp ||= requested !== null && sent != null && isSame(sent, call.names);
  }

  #save(change: Partial<SavedPeers>): boolean {
    try {
      if (!this.#hasFailed) this.#environment.store.save(change);
    } catch (error) {
      this.#hasFailed = true;
      this.#environment.fail(error as Error);
    }
    return !this.#hasFailed;
  }

  #complete(version: number): void {
    const { voters } = this.#environment.store.saved;
    if (voters?.version !== version || voters.previous === null) return;
    if (!this.#save({ voters: completed(voters) })) return;
    this.#publish();
    this.#settleCalls();
    // The members of a quorate ring each complete the change by themselves, and may want the next one.
    if (!this.isQuorate || this.#nextDecision().voters?.version !== version) this.#environment.requestRing();
  }

  #awaitFounding(): void {
    if (this.#environment.store.saved.voters !== null) return;
    if (this.#decision !== null) {
      const reported = this.#statuses.get(this.host.nodeId)!.founding;
      const isOutdated = reported === "never" && this.#status().founding !== "never";
      if (isOutdated || this.#nextDecision().isQuorate) this.#environment.requestRing();
    }
    this.host.setTimer(FOUNDING_CHECK_MS, () => this.#awaitFounding());
  }

  /** What a new ring of the same members would decide, given this node's present status. */
  #nextDecision(): Decision {
    const own = this.#status();
    return decide(
      this.#reported.map((status) => (status.name === own.name ? own : status)),
      this.#ring,
    );
  }

  #settleCalls(): void {
    const { wanted, voters } = this.#environment.store.saved;
    for (const call of this.#calls) {
      if (!call.isTakenUp) continue;
      if (!isSame(wanted, call.names)) call.settle(wanted);
      else if (voters?.previous === null && isSame(voters.current, call.names)) call.settle(null);
    }
  }

  #publish(): void {
    const { self, store, discovery, problems } = this.#environment;
    const { wanted, voters } = store.saved;
    const reported = this.#reported;
    const voting = voters === null ? wanted : [...voters.current, ...(voters.previous ?? [])];
    const names = [...new Set([self, ...voting, ...reported.map(({ name }) => name)])].sort();
    discovery.setOwn([...new Set([...names, ...wanted])], voters !== null);
    publishNodeList(this.host.map, self, names, store.saved);
    // An instance that has just started, and has not met the others yet, may not know the cluster's latest list.
    if (this.#decision !== null && (this.isQuorate || this.#hasWaited))
      problems.replace("peers.", listProblems(self, store.saved, reported, this.isQuorate));
  }
}
