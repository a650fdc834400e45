/** The store's side of a `StoreLink`. */
import type { MessagePort } from "node:worker_threads";
import { CsError, whenAborted } from "@corosync/engine";
import type { Proposal } from "../protocol/proposals.ts";
import { StoreDirectory, storageError } from "../storage/directory.ts";
import { type Clock, SYSTEM_CLOCK } from "./clock.ts";
import { StoreServer } from "./serve-store.ts";
import { Store, type StoreGroup, type StoreListener } from "./store.ts";
import {
  type FromStore,
  type MemberState,
  Outbox,
  type Reports,
  restoreError,
  saveError,
  type ToStore,
} from "./store-messages.ts";
import { NODE_MAP, type StateChange } from "./store-state.ts";

/** The link hears of the messages that the store has taken after this many bytes, or this many messages. */
const [TAKEN_BYTES, TAKEN_COUNT] = [1024 * 1024, 1000];

/** Checks a database in a way that cannot end this process. */
type Check = (file: string, signal: AbortSignal) => Promise<void>;

class LinkServer implements StoreGroup, StoreListener {
  #store: Store | null = null;
  /** Resolves when the store has been opened, or could not be. */
  #opening: Promise<void> = Promise.resolve();
  /** A program that has connected before the store is open. */
  readonly #early: Extract<ToStore, { type: "connect" }>[] = [];
  readonly #outbox: Outbox<FromStore>;
  readonly #sending = new Map<number, (isSent: boolean) => void>();
  readonly #proposals = new Map<number, Proposal>();
  readonly #stopping = new AbortController();
  #state: MemberState | null = null;
  #hasNewRecords = true;
  #taken = { bytes: 0, count: 0 };
  #lastId = 0;

  constructor(
    readonly port: MessagePort,
    readonly check: Check,
    readonly clock: Clock,
  ) {
    this.#outbox = new Outbox((messages) => port.postMessage([...this.#stateChange(false), ...messages]));
    port.on("message", (messages: ToStore[]) => {
      for (const message of messages) this.#handle(message);
    });
    const advice = "The connection to this node's engine was lost.";
    port.on("close", () => this.#stop(new CsError("CS_ERR_LIBRARY", "store", { advice })));
  }

  join(pid: number): void {
    this.#outbox.post({ type: "join", pid });
  }

  leave(): void {
    this.#outbox.post({ type: "leave" });
  }

  send(message: Uint8Array, id: number | null = null): void {
    // A view would be cloned with its whole buffer.
    const isWhole = message.length === message.buffer.byteLength;
    this.#outbox.post({ type: "send", bytes: isWhole ? message : new Uint8Array(message), id });
  }

  multicast(message: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#sending.set(++this.#lastId, (isSent) => (isSent ? resolve() : reject(new Error("not sent"))));
      this.send(message, this.#lastId);
    });
  }

  flush(): void {
    this.#outbox.flush();
  }

  committed(changes: readonly (StateChange | null)[], isTick: boolean): void {
    this.#hasNewRecords ||= changes.some((change) => change === null || change.map === NODE_MAP);
    for (const message of this.#stateChange(isTick)) this.#outbox.post(message);
  }

  restarted(): void {
    this.#hasNewRecords = true;
    for (const proposal of this.#proposals.values()) proposal.settle("unknown");
  }

  warn(text: string): void {
    this.#outbox.post({ type: "warning", text });
  }

  #handle(message: ToStore): void {
    const store = this.#store;
    switch (message.type) {
      case "group": {
        const { pid, event } = message;
        if (event.type === "message") this.#count(event.bytes.length);
        return void store!.receive(pid, event);
      }
      case "sent":
        this.#sending.get(message.id)!(message.isSent);
        return void this.#sending.delete(message.id);
      case "open":
        this.#opening = this.#open(message);
        return;
      case "nodes":
        return void store!.setNodeList(message.nodeList);
      case "start":
        return void store!.start();
      case "connect":
        if (store === null) this.#early.push(message);
        else new StoreServer(message.port, store, message.isOwner);
        return;
      case "propose": {
        const { id, command, isWrite } = message;
        const proposal = store!.propose(command, isWrite, (outcome) => {
          this.#proposals.delete(id);
          // The link must have the command's effect before its outcome.
          this.#hasNewRecords = true;
          this.#outbox.post({ type: "outcome", id, isApplied: outcome !== "unknown" });
        });
        return void this.#proposals.set(id, proposal);
      }
      case "stop":
        return void this.#stop(restoreError(message.error));
    }
  }

  async #open({ settings, node }: Extract<ToStore, { type: "open" }>): Promise<void> {
    const { storage } = settings;
    let directory: StoreDirectory | undefined;
    try {
      directory =
        storage === false
          ? StoreDirectory.temporary()
          : await StoreDirectory.open(storage, (file) => this.check(file, this.#stopping.signal));
      this.#store = new Store(settings, node, directory, this, this.clock);
    } catch (error) {
      await directory?.close();
      return this.#refuse(storageError(storage || "in the temporary directory", error));
    }
    const store = this.#store;
    store.listeners.add(this);
    whenAborted(store.stopped, () => {
      this.#outbox.post({ type: "stopped", error: saveError(store.stopped.reason) });
      void store.released.then(() => this.#close());
    });
    for (const { port, isOwner } of this.#early.splice(0)) new StoreServer(port, store, isOwner);
    this.committed([], false);
  }

  #stop(error: CsError): void {
    this.#stopping.abort();
    void this.#opening.then(() => (this.#store === null ? this.#refuse(error) : this.#store.stop(error)));
  }

  #refuse(error: CsError): void {
    for (const { port } of this.#early.splice(0)) {
      port.postMessage({
        timeMs: 0,
        reports: [{ type: "stopped", error: saveError(error) }],
      } satisfies Reports);
      port.close();
    }
    this.#outbox.post({ type: "stopped", error: saveError(error) });
    this.#close();
  }

  #close(): void {
    this.#outbox.flush();
    this.port.close();
  }

  #count(bytes: number): void {
    const taken = this.#taken;
    taken.bytes += bytes;
    if (++taken.count < TAKEN_COUNT && taken.bytes < TAKEN_BYTES) return;
    this.#outbox.post({ type: "taken", bytes: taken.bytes, count: taken.count });
    this.#taken = { bytes: 0, count: 0 };
  }

  /** A node without a term waits for announcements of other nodes, which it looks at with each tick. */
  #stateChange(isTick: boolean): FromStore[] {
    const store = this.#store;
    const before = this.#state;
    if (store === null) return [];
    const { lastTerm, isOpen } = store.replica;
    const readOnlyReason = store.readOnlyReason?.message ?? null;
    const isSame =
      before?.lastTerm === lastTerm &&
      before.isOpen === isOpen &&
      before.readOnlyReason === readOnlyReason &&
      !this.#hasNewRecords;
    if (isSame && !(isTick && (lastTerm === null || `${before.members}` !== `${store.replica.members}`)))
      return [];
    let records = before?.records ?? [];
    // The records may have changed in a transaction that has not ended, and must be as new as the term.
    if (this.#hasNewRecords || isOpen)
      store.guard(() => {
        records = store.state.entriesOf(NODE_MAP);
      });
    this.#hasNewRecords = false;
    this.#state = { lastTerm, isOpen, readOnlyReason, members: store.replica.members, records };
    return [{ type: "state", state: this.#state }];
  }
}

/** Runs the store that the `StoreLink` at the other end of the port opens. The port closes when the store has ended. */
export function runStore(port: MessagePort, check: Check, clock = SYSTEM_CLOCK): void {
  new LinkServer(port, check, clock);
}
