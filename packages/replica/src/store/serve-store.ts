import type { MessagePort } from "node:worker_threads";
import type { Cluster } from "@corosync/client";
import { CsError, whenAborted } from "@corosync/service";
import type { ReplicaEvent } from "../protocol/host.ts";
import type { Proposal } from "../protocol/proposals.ts";
import { followNodeList } from "./node-list.ts";
import { Store, type StoreListener } from "./store.ts";
import {
  type Report,
  type Reports,
  type Request,
  type StoreConnection,
  type StoreStatus,
  sizeOfChange,
  UNREAD_BYTES,
  WATCHERS,
} from "./store-messages.ts";
import type { MapChange, StateObserver } from "./store-state.ts";
import type { Table } from "./table.ts";

/** How many bytes of changes may be on their way to a program that is busy. */
const UNREAD_BYTES_MAX = 64 * 1024 * 1024;

const phaseOf = ({ readOnlyReason, isOpen, lastTerm }: Store["replica"]) =>
  readOnlyReason?.code ?? (isOpen && lastTerm);

/** The store's side of a program's connection. */
export class StoreServer implements StoreListener, StateObserver {
  readonly #proposals = new Map<number, Proposal>();
  /** For each round of the replica's reads, the last of the program's reads that waits for it. */
  readonly #reads = new Map<number, number>();
  /** By namespace and id. */
  readonly #watches = new Map<string, Map<number, { readonly counters: Int32Array; hasDropped: boolean }>>();
  #reports: Report[] = [];
  #table: Table | null = null;
  #status = "";
  /** Why the member was read-only at the last status, or else its open term. Other changes may wait for a tick. */
  #phase: unknown;
  #isLeaving = false;

  /** @param isOwner whether the store stops when the program closes it */
  constructor(
    readonly port: MessagePort,
    readonly store: Store,
    readonly isOwner: boolean,
  ) {
    store.listeners.add(this);
    store.state.observers.add(this);
    port.on("message", (requests: Request[]) => {
      for (const request of requests) this.#handle(request);
      store.flushSoon();
    });
    const forget = whenAborted(store.stopped, () => {
      const { code, message } = store.stopped.reason as CsError;
      for (const id of this.#proposals.keys()) this.#handle(["withdraw", id]);
      this.#reports.push(["stopped", { code, message }]);
      this.#post();
      void store.released.finally(() => port.close());
    });
    port.on("close", () => {
      forget();
      for (const id of this.#proposals.keys()) this.#handle(["withdraw", id]);
      store.listeners.delete(this);
      store.state.observers.delete(this);
      if (isOwner) this.#stop();
    });
    store.flushSoon();
  }

  isWatched(namespace: string): boolean {
    for (const { counters } of this.#watches.get(namespace)?.values() ?? [])
      if (Atomics.load(counters, WATCHERS) > 0) return true;
    return false;
  }

  changed(namespace: string, change: MapChange<string>): void {
    for (const [id, watch] of this.#watches.get(namespace)!) {
      if (Atomics.load(watch.counters, WATCHERS) === 0) continue;
      const drops = Atomics.load(watch.counters, UNREAD_BYTES) > UNREAD_BYTES_MAX;
      if (!drops) Atomics.add(watch.counters, UNREAD_BYTES, sizeOfChange(change));
      if (!drops || !watch.hasDropped) this.#reports.push(["change", id, drops ? null : change]);
      watch.hasDropped = drops;
    }
  }

  notify(event: ReplicaEvent): void {
    this.#updateStatus();
    this.#reports.push(["event", event]);
    this.store.flushSoon();
  }

  flushed(isTick: boolean): void {
    const { replica } = this.store;
    if (isTick || this.#phase !== phaseOf(replica)) this.#updateStatus();
    for (const [round, id] of this.#reads)
      if (round <= replica.servedRead && this.#reads.delete(round)) this.#reports.push(["read", id]);
    this.#post();
    if (this.#isLeaving && replica.hasLeft) this.#stop();
  }

  #handle(request: Request): void {
    const { store } = this;
    const { replica } = store;
    switch (request[0]) {
      case "propose": {
        const [, id, command, kind] = request;
        if (kind === "grows" && store.isDiskFull) {
          this.#updateStatus();
          return void this.#reports.push(["answer", id, "diskFull"]);
        }
        const proposal = store.propose(command, kind !== "bookkeeping", (outcome) => {
          this.#proposals.delete(id);
          this.#reports.push(["answer", id, outcome === "unknown" ? outcome : (outcome.value as number)]);
        });
        this.#proposals.set(id, proposal);
        return;
      }
      case "withdraw": {
        const proposal = this.#proposals.get(request[1]);
        if (!this.#proposals.delete(request[1])) return;
        return void this.#reports.push([
          "answer",
          request[1],
          replica.withdraw(proposal!) ? "withdrawn" : "unknown",
        ]);
      }
      case "read":
        return void this.#reads.set(replica.read(), request[1]);
      case "dump":
        return void this.#dump(request[1], request[2]);
      case "watch": {
        const [, id, name, counters] = request;
        const watches = this.#watches.get(name) ?? new Map();
        return void this.#watches.set(name, watches.set(id, { counters, hasDropped: false }));
      }
      case "unwatch":
        for (const [name, watches] of this.#watches)
          if (watches.delete(request[1]) && watches.size === 0) this.#watches.delete(name);
        return;
      case "recover":
        if (request[1] === "always") replica.recovers = true;
        else replica.setRecovering(request[1] === "now");
        return;
      case "close":
        if (!this.isOwner) return void this.port.close();
        if (!request[1]) return void this.#stop();
        this.#isLeaving = true;
        return void replica.leave();
    }
  }

  /** The ring may share this thread, so it gets a turn after each chunk. */
  async #dump(id: number, namespace: string): Promise<void> {
    const chunks: Uint8Array[] = [];
    for (const chunk of this.store.state.snapshot(namespace)) {
      chunks.push(new Uint8Array(chunk));
      await new Promise(setImmediate);
    }
    const reports: Reports = [this.store.replica.timeMs, [["answer", id, chunks.slice(1)]]];
    this.port.postMessage(
      reports,
      chunks.slice(1).map(({ buffer }) => buffer as ArrayBuffer),
    );
  }

  #updateStatus(): void {
    const { replica, state, readOnlyReason, isDiskFull, settings } = this.store;
    const { id, members, voters, epoch, isReady, lastTerm } = replica;
    const limitBytes = lastTerm?.limitBytes ?? settings.maxStoreBytes;
    const usage = { bytes: state.bytes, permanentBytes: state.permanentBytes, limitBytes, isDiskFull };
    const status: StoreStatus = {
      id,
      members,
      voters,
      epoch,
      isReady,
      readOnlyReason,
      usage,
    };
    const text = JSON.stringify(status);
    if (text !== this.#status) this.#reports.push(["status", status]);
    this.#status = text;
    this.#phase = phaseOf(replica);
  }

  #post(): void {
    const { replica, state } = this.store;
    if (state.table !== this.#table) this.#reports.unshift(["table", state.table.memory]);
    this.#table = state.table;
    if (this.#reports.length === 0) return;
    this.port.postMessage([replica.timeMs, this.#reports] satisfies Reports);
    this.#reports = [];
  }

  #stop(): void {
    this.store.stop(new CsError("CS_ERR_BAD_HANDLE", `the store "${this.store.settings.store}" was closed`));
  }
}

/**
 * Opens a store in this thread, and serves it on a port until the program closes it. It does not reject.
 * @param adopt gives the store its nodes from now on; by default it follows the cluster's configuration
 */
export async function serveStore(
  { port, settings }: StoreConnection,
  connecting: Cluster | Promise<Cluster>,
  adopt: (store: Store, cluster: Cluster) => unknown = followConfiguration,
): Promise<void> {
  const post = (report: Report) => port.postMessage([0, [report]] satisfies Reports);
  let store: Store | undefined;
  try {
    const cluster = await connecting;
    const nodeId = await cluster.cpg.localNodeId();
    const node = { nodeId, name: `node ${nodeId}`, reconnectMs: cluster.maxReconnectDelayMs };
    store = await Store.open(settings, node, (text) => post(["warning", text]));
    new StoreServer(port, store, true);
    await adopt(store, cluster);
    await store.join(cluster);
  } catch (error) {
    const { code = "CS_ERR_LIBRARY", message } = error as CsError;
    store?.stop(error as CsError);
    if (store === undefined) {
      post(["stopped", { code, message }]);
      port.close();
    }
  }
  await store?.released;
}

async function followConfiguration(store: Store, cluster: Cluster): Promise<void> {
  const { voters } = await followNodeList(cluster, store.stopped, (nodeList) => store.setNodeList(nodeList));
  if (store.settings.nodes !== null || voters.length > 0) return;
  const advice =
    "The configuration has no nodelist with node ids. Name the nodes that vote in the option nodes.";
  throw new CsError("CS_ERR_INVALID_PARAM", `store ${store.settings.store}`, { advice });
}
