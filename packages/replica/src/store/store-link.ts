/**
 * The ring's side of a store. A store waits for its disk, so it has a thread of its own, which a link connects to its
 * process group. One port carries everything in order, so the link knows of a term before the ring has the store's
 * acknowledgement of it.
 */
import type { MessagePort } from "node:worker_threads";
import type { Cluster, CpgGroup } from "@corosync/client";
import { CsError } from "@corosync/engine";
import { pause } from "@corosync/engine/internal";
import { invariantViolated } from "@corosync/support";
import { followNodeList, type NodeList, ringAddress } from "./node-list.ts";
import {
  type FromStore,
  type GroupEvent,
  type MemberState,
  Outbox,
  restoreError,
  type StoreConnection,
  type StoreNode,
  saveError,
  type ToStore,
} from "./store-messages.ts";
import type { StoreSettings } from "./store-settings.ts";

/** How much may wait for a store whose disk is slow or hangs. Beyond that it leaves the group, and catches up later. */
const UNREAD_BYTES_MAX = 32 * 1024 * 1024;
/** The memory that a message takes beside its bytes. */
const MESSAGE_BYTES = 128;
/** How long a member that leaves waits for its engine. One that hangs sees the member go once it runs again. */
const LEAVE_MS = 1000;
/** A request can fail before the cluster reports the loss of its daemon, which has to follow within this time. */
const LOSS_NOTICED_MS = 1000;

/** The connection to a store's thread. */
export class StoreLink {
  /** It is there once `open` has resolved. */
  state!: MemberState;
  /** Called after `state` has changed or a proposal has ended, and with each tick while there is no term. */
  changed: () => void = () => undefined;
  /** Resolves when the store has stopped, left its group and released its directory. */
  readonly released: Promise<void>;
  readonly #outbox: Outbox<ToStore>;
  readonly #stopped = new AbortController();
  readonly #proposals = new Map<number, (isApplied: boolean) => void>();
  #cluster!: Cluster;
  /** Aborts when the store leaves the group. */
  #membership = new AbortController();
  /** Resolves after the last join or leave, with the group if the store is a member. */
  #group: Promise<CpgGroup | null> = Promise.resolve(null);
  #unreadBytes = 0;
  #lastId = 0;

  constructor(
    port: MessagePort,
    readonly settings: StoreSettings,
    readonly warn: (text: string) => void,
  ) {
    this.#outbox = new Outbox((messages) => port.postMessage(messages, portsOf(messages)));
    port.on("message", (messages: FromStore[]) => {
      for (const message of messages) this.#handle(message);
      if (messages.some(({ type }) => type === "state" || type === "outcome")) this.changed();
    });
    this.released = new Promise((resolve) => port.once("close", resolve)).then(async () => {
      this.#stopped.abort(
        new CsError("CS_ERR_LIBRARY", "store", { advice: "The thread of the store has ended." }),
      );
      this.changed();
      await this.#leave();
    });
  }

  /** Aborts with a CsError when the member has stopped for good. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  /**
   * Has the store read its directory, if it has one. Call `setNodeList` and `join` next.
   * @throws CsError CS_ERR_BUSY when the directory is in use, CS_ERR_INVALID_PARAM when it is not this member's,
   *   CS_ERR_FAILED_OPERATION when it is damaged or cannot be used
   */
  async open(node: StoreNode): Promise<void> {
    this.#outbox.post({ type: "open", settings: this.settings, node });
    await new Promise<void>((resolve) => {
      this.changed = resolve;
      if (this.stopped.aborted) resolve();
    });
    if (!this.stopped.aborted) return;
    await this.released;
    throw this.stopped.reason;
  }

  setNodeList(nodeList: NodeList): void {
    this.#outbox.post({ type: "nodes", nodeList });
  }

  /** Has the store join its group. If that fails, or the engine is lost for good, the store stops. */
  join(cluster: Cluster): void {
    this.#cluster = cluster;
    this.#outbox.post({ type: "start" });
  }

  /** Has the store serve a program. @param isOwner whether the store stops when the program closes it */
  connect(port: MessagePort, isOwner: boolean): void {
    if (this.stopped.aborted) port.close();
    else this.#outbox.post({ type: "connect", port, isOwner });
  }

  /** @param command a `CommandHead` in JSON, and its values. @param settle gets false if the outcome is unknown */
  propose(command: readonly string[], isWrite: boolean, settle: (isApplied: boolean) => void): void {
    this.#proposals.set(++this.#lastId, settle);
    this.#outbox.post({ type: "propose", id: this.#lastId, command, isWrite });
  }

  /** Stops the store without handing over a vote. */
  stop(error: CsError): void {
    this.#outbox.post({ type: "stop", error: saveError(error) });
    this.#stopped.abort(error);
  }

  #handle(message: FromStore): void {
    switch (message.type) {
      case "send": {
        const { bytes, id } = message;
        const sent = (isSent: boolean) => id !== null && this.#outbox.post({ type: "sent", id, isSent });
        // A multicast fails when the engine is lost, which the replica hears of by itself, or when it is refused.
        const failed = (error: CsError) => {
          if (error.code === "CS_ERR_TOO_BIG" || error.code === "CS_ERR_INTERRUPT") this.stop(error);
          sent(false);
        };
        void this.#group.then((group) =>
          group ? group.multicast(bytes).then(() => sent(true), failed) : sent(false),
        );
        return;
      }
      case "taken":
        this.#unreadBytes -= message.bytes + MESSAGE_BYTES * message.count;
        if (this.#unreadBytes < 0)
          invariantViolated(
            `the store's thread has read ${-this.#unreadBytes} bytes more than were sent to it`,
          );
        return;
      case "join":
        this.#group = this.#join(message.pid);
        return;
      case "leave":
        return void this.#leave();
      case "state":
        this.state = message.state;
        return;
      case "outcome":
        this.#proposals.get(message.id)!(message.isApplied);
        return void this.#proposals.delete(message.id);
      case "warning":
        return void this.warn(message.text);
      case "stopped":
        return void this.#stopped.abort(restoreError(message.error));
    }
  }

  async #join(pid: number): Promise<CpgGroup | null> {
    const left = this.#leave();
    this.#membership = new AbortController();
    const { signal } = this.#membership;
    const post = (event: GroupEvent) => !signal.aborted && this.#outbox.post({ type: "group", pid, event });
    const message = (nodeId: number, sender: number, bytes: Uint8Array) => {
      if (signal.aborted) return;
      this.#unreadBytes += bytes.length + MESSAGE_BYTES;
      const overflows = this.#unreadBytes > UNREAD_BYTES_MAX;
      // A view would be cloned with its whole buffer.
      post({ type: "message", sender: { nodeId, pid: sender }, bytes: new Uint8Array(bytes) });
      if (!overflows) return;
      post({ type: "overflow" });
      void this.#leave();
    };
    const name = `store:${this.settings.store}`;
    await left;
    try {
      const join = () =>
        this.#cluster.cpg.join(name, {
          pid,
          signal,
          receiver: {
            message: (nodeId, sender, data) => message(nodeId, sender, data.subarray()),
            membership: ({ members }) =>
              post({ type: "membership", processes: members.map(({ nodeId, pid }) => ({ nodeId, pid })) }),
            configuration: ({ ringId, members }) => {
              post({
                type: "configuration",
                ring: `${ringId.representative}.${ringId.sequence}`,
                nodes: members,
              });
              for (const nodeId of members)
                void ringAddress(this.#cluster, nodeId).then((address) =>
                  post({ type: "address", nodeId, address }),
                );
            },
            // It was sent in an earlier view, so the members that get it ignore it.
            missed: () => undefined,
            disconnected: () => post({ type: "disconnected" }),
          },
        });
      const group = await acrossRestarts(this.#cluster, signal, join);
      const advice = "The connection to this node's engine was lost.";
      // `closed` has the error, and also resolves when the cluster is closed.
      group.on("error", () => undefined);
      void group.closed.then(
        (cause) => !signal.aborted && this.stop(new CsError("CS_ERR_LIBRARY", name, { advice, cause })),
      );
      return group;
    } catch (error) {
      if (!signal.aborted) this.stop(error as CsError);
      return null;
    }
  }

  #leave(): Promise<null> {
    this.#membership.abort();
    const closed = this.#group.then((group) => group?.close());
    const left = new Promise<null>((resolve) => {
      const timer = setTimeout(resolve, LEAVE_MS, null);
      void closed.finally(() => {
        clearTimeout(timer);
        resolve(null);
      });
    });
    this.#group = left;
    return left;
  }
}

/** The errors of a cluster that is closed, or that the daemon refuses. It is not connected, but waiting will not help. */
const FINAL_ERRORS: readonly CsError["code"][] = [
  "CS_ERR_BAD_HANDLE",
  "CS_ERR_ACCESS",
  "CS_ERR_SECURITY",
  "CS_ERR_VERSION",
];

/** Repeats a step that a restart of the daemon interrupts, if the cluster reconnects. The cluster repeats no request. */
async function acrossRestarts<T>(cluster: Cluster, signal: AbortSignal, step: () => Promise<T>): Promise<T> {
  if (cluster.maxReconnectDelayMs === 0) return await step();
  for (;;) {
    let wasAway = !cluster.connected;
    const off = cluster.on("disconnected", () => {
      wasAway = true;
    });
    try {
      return await step();
    } catch (error) {
      if (error instanceof CsError && FINAL_ERRORS.includes(error.code)) throw error;
      await pause(LOSS_NOTICED_MS, signal);
      if (!wasAway) throw error;
    } finally {
      off();
    }
  }
}

function portsOf(messages: readonly ToStore[]): MessagePort[] {
  return messages.flatMap((message) => (message.type === "connect" ? [message.port] : []));
}

/**
 * Runs a store for one program, with the nodes of the cluster's configuration, until the program closes it. It does not
 * reject, but tells the program.
 * @param ring leads to the store's thread
 */
export async function linkStore(
  ring: MessagePort,
  { port, settings }: StoreConnection,
  connecting: Cluster | Promise<Cluster>,
): Promise<void> {
  const link = new StoreLink(ring, settings, () => undefined);
  // The store itself tells its owner of warnings and errors.
  link.connect(port, true);
  try {
    const cluster = await connecting;
    const nodeId = await acrossRestarts(cluster, link.stopped, () => cluster.cpg.localNodeId());
    await link.open({ nodeId, name: `node ${nodeId}`, reconnectMs: cluster.maxReconnectDelayMs });
    const { voters } = await acrossRestarts(cluster, link.stopped, () =>
      followNodeList(cluster, link.stopped, (nodeList) => link.setNodeList(nodeList)),
    );
    if (settings.nodes === null && voters.length === 0) {
      const advice =
        "The configuration has no nodelist with node ids. Name the nodes that vote in the option nodes.";
      throw new CsError("CS_ERR_INVALID_PARAM", `store ${settings.store}`, { advice });
    }
    link.join(cluster);
  } catch (error) {
    link.stop(error as CsError);
  }
  await link.released;
}
