import { join } from "node:path";
import type { MessagePort } from "node:worker_threads";
import { CsError, whenAborted } from "@corosync/engine";
import type { ReplicaEvent } from "../protocol/host.ts";
import type { Proposal } from "../protocol/proposals.ts";
import type { Replica } from "../protocol/replica.ts";
import { DATABASE } from "../storage/directory.ts";
import { decodeKey, dumpLines, type Entry } from "./entry.ts";
import { SnapshotLostError, scanEntries } from "./snapshot.ts";
import type { Store, StoreListener } from "./store.ts";
import {
  type Answer,
  type Gap,
  type MapChange,
  type Report,
  type Reports,
  type Request,
  type StoreStatus,
  saveError,
  sizeOfChange,
  UNREAD_BYTES,
  WATCHERS,
} from "./store-messages.ts";
import type { StateChange } from "./store-state.ts";
import { isValidCommand } from "./store-state.ts";

/** How many bytes of changes may be on their way to a program that is busy. */
const UNREAD_BYTES_MAX = 32 * 1024 * 1024;

interface Watch {
  readonly id: number;
  readonly map: string;
  readonly counters: Int32Array;
  /** Whether the last change was dropped, and the program has been told. */
  hasDropped: boolean;
}

/** The store's side of a program's connection. Whatever it reports, the program's own connection can already read. */
export class StoreServer implements StoreListener {
  readonly #proposals = new Map<number, Proposal>();
  /** For each round of the replica's reads, the last of the program's reads that waits for it. */
  readonly #reads = new Map<number, number>();
  readonly #watches = new Map<number, Watch>();
  /** The same by the name of their map. A program has a watch for each map that it has open. */
  readonly #watchesOfMap = new Map<string, Set<Watch>>();
  /** A dump is null after a restart of the member. */
  readonly #dumps = new Map<number, { readonly timeMs: number; scan: Generator<Entry[], void> | null }>();
  #reports: Report[];
  #status = "";
  /** The parts of the last status whose changes must not wait for a tick. */
  #urgent: readonly unknown[] = [];
  #isLeaving = false;

  /** @param isOwner whether the store stops when the program closes it */
  constructor(
    readonly port: MessagePort,
    readonly store: Store,
    readonly isOwner: boolean,
  ) {
    this.#reports = [{ type: "opened", file: join(store.directory.path, DATABASE) }];
    store.listeners.add(this);
    port.on("message", (requests: Request[]) => {
      for (const request of requests) this.#handle(request);
      store.flushSoon();
    });
    const forget = whenAborted(store.stopped, () => {
      for (const id of this.#proposals.keys()) this.#cancel(id, store.replica);
      this.#reports = this.#reports.filter(({ type }) => type !== "opened");
      this.#reports.push({ type: "stopped", error: saveError(store.stopped.reason) });
      this.#post();
      void store.released.finally(() => port.close());
    });
    port.on("close", () => {
      forget();
      for (const id of this.#proposals.keys()) this.#cancel(id, store.replica);
      for (const id of this.#dumps.keys()) this.#handle({ type: "endDump", dump: id });
      store.listeners.delete(this);
      if (isOwner) this.#stop();
    });
    store.flushSoon();
  }

  notify(event: ReplicaEvent): void {
    this.#updateStatus();
    this.#reports.push({ type: "event", event });
    this.store.flushSoon();
  }

  /** The link passes on the warnings of a store that no program owns. */
  warn(text: string): void {
    if (this.isOwner) this.#reports.push({ type: "warning", text });
  }

  committed(changes: readonly (StateChange | null)[], isTick: boolean): void {
    const { replica, state, readOnlyReason } = this.store;
    // A watcher that is not counted yet reads after this transaction, so it misses nothing.
    for (const change of changes)
      for (const watch of (change === null ? this.#watches.values() : this.#watchesOfMap.get(change.map)) ??
        [])
        if (Atomics.load(watch.counters, WATCHERS) > 0) this.#report(watch, change);
    const urgent = [readOnlyReason?.code, replica.isOpen, replica.lastTerm, state.tables.totals.limitBytes];
    if (isTick || urgent.some((part, i) => part !== this.#urgent[i])) this.#updateStatus();
    this.#urgent = urgent;
    for (const [round, id] of this.#reads)
      if (round <= replica.servedRead && this.#reads.delete(round)) this.#reports.push({ type: "read", id });
    this.#post();
    if (this.#isLeaving && replica.hasLeft) this.#stop();
  }

  restarted(old: Replica): void {
    for (const id of this.#proposals.keys()) this.#cancel(id, old, "diskFull");
    const lastRead = [...this.#reads.values()].at(-1);
    this.#reads.clear();
    if (lastRead !== undefined) this.#handle({ type: "read", id: lastRead });
    for (const dump of this.#dumps.values()) dump.scan = null;
  }

  #handle(request: Request): void {
    const { store } = this;
    const { replica } = store;
    switch (request.type) {
      case "propose": {
        const { id, command, kind } = request;
        // In the log, it would pass for a command of a later release, and stop every member.
        if (!isValidCommand(command))
          return void this.#reports.push({ type: "answer", id, answer: "malformed" });
        if (kind === "grows" && !store.makeRoom(command)) {
          this.#updateStatus();
          return void this.#reports.push({ type: "answer", id, answer: "diskFull" });
        }
        const proposal = store.propose(command, kind !== "bookkeeping", (outcome) => {
          this.#proposals.delete(id);
          this.#reports.push({
            type: "answer",
            id,
            answer: outcome === "unknown" ? outcome : (outcome.value as Answer),
          });
        });
        return void this.#proposals.set(id, proposal);
      }
      case "cancel":
        return void this.#cancel(request.id, replica);
      case "read":
        return void this.#reads.set(replica.read(), request.id);
      case "damaged":
        return void store.fail(new Error(request.message));
      case "reading":
        return void store.directory.unlink();
      case "dump": {
        let answer: Answer = "dumpLost";
        store.guard(() => {
          answer = this.#dump(request.dump, request.map);
        });
        return void this.#reports.push({ type: "answer", id: request.id, answer });
      }
      case "endDump":
        this.#dumps.get(request.dump)?.scan?.return();
        return void this.#dumps.delete(request.dump);
      case "watch": {
        const { id, map, counters } = request;
        const watch = { id, map, counters, hasDropped: false };
        this.#watches.set(id, watch);
        return void this.#watchesOfMap.set(map, (this.#watchesOfMap.get(map) ?? new Set<Watch>()).add(watch));
      }
      case "unwatch":
        return void this.#unwatch(request.id);
      case "recover":
        if (request.when === "always") replica.recovers = true;
        else replica.setRecovering(request.when === "now");
        return;
      case "close":
        if (!this.isOwner) return void this.port.close();
        if (!request.handsOver) return void this.#stop();
        this.#isLeaving = true;
        return void replica.leave();
    }
  }

  #cancel(id: number, replica: Replica, ifUnsent: Answer = "cancelled"): void {
    const proposal = this.#proposals.get(id);
    if (this.#proposals.delete(id))
      this.#reports.push({ type: "answer", id, answer: replica.cancel(proposal!) ? ifUnsent : "unknown" });
  }

  #unwatch(id: number): void {
    const watch = this.#watches.get(id);
    if (watch === undefined) return;
    this.#watches.delete(id);
    const others = this.#watchesOfMap.get(watch.map)!;
    if (others.delete(watch) && others.size === 0) this.#watchesOfMap.delete(watch.map);
  }

  #report(watch: Watch, change: StateChange | null): void {
    const report = (news: MapChange<string> | Gap) =>
      this.#reports.push({ type: "change", watch: watch.id, change: news });
    if (change === null) return void report("snapshot");
    // A reader may have taken the entry for expired before the touch arrived here, so it is reported as set again.
    if (change.type === "touch" && change.wasExpiringMs > this.store.replica.timeMs) return;
    if (change.type === "dropped") return void report("overflow");
    const drops = Atomics.load(watch.counters, UNREAD_BYTES) > UNREAD_BYTES_MAX;
    if (!drops) {
      const decoded = decodeChange(change);
      Atomics.add(watch.counters, UNREAD_BYTES, sizeOfChange(decoded));
      report(decoded);
    } else if (!watch.hasDropped) report("overflow");
    watch.hasDropped = drops;
  }

  #dump(id: number, name: string): Answer {
    const { state, replica } = this.store;
    const dump = this.#dumps.get(id) ?? {
      timeMs: replica.timeMs,
      scan: scanEntries(state.tables, state.tables.maps.get(name)?.id ?? 0),
    };
    this.#dumps.set(id, dump);
    try {
      const next = dump.scan?.next();
      return next === undefined ? "dumpLost" : next.done ? null : [...dumpLines(next.value, dump.timeMs)];
    } catch (error) {
      if (error instanceof SnapshotLostError) return "dumpLost";
      throw error;
    }
  }

  #updateStatus(): void {
    const { replica, readOnlyReason, usage, diskWarning } = this.store;
    const { id, members, voters, epoch, isReady } = replica;
    const status: StoreStatus = { id, members, voters, epoch, isReady, readOnlyReason, usage, diskWarning };
    const text = JSON.stringify(status);
    if (text !== this.#status) this.#reports.push({ type: "status", status });
    this.#status = text;
  }

  #post(): void {
    if (this.#reports.length === 0) return;
    this.port.postMessage({ timeMs: this.store.replica.timeMs, reports: this.#reports } satisfies Reports);
    this.#reports = [];
  }

  #stop(): void {
    this.store.stop(new CsError("CS_ERR_BAD_HANDLE", `the store "${this.store.settings.store}" was closed`));
  }
}

function decodeChange(change: StateChange): MapChange<string> {
  const [key, was] = [decodeKey(change.key), change.was?.toString()];
  if (!("value" in change)) return { type: change.type as "delete" | "expire" | "evict", key, was: was! };
  return { type: "set", key, value: change.value.toString(), revision: change.revision, was };
}
