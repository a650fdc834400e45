import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { type Cluster, type CpgGroup, type CpgMember, CsError } from "@corosync/client";
import { unreadableFormat } from "@corosync/codec/internal";
import { LogLimiter } from "@corosync/support";
import { emitWarning } from "@corosync/support/system";
import { History } from "./history.ts";
import { type Command, decodeMessage, encodeMessage, type Message, type Response } from "./messages.ts";

/** Servers join under random numbers above all real process ids, so that one program can have several. */
const PIDS = [2 ** 22, 2 ** 31] as const;
/** What a waiting message takes beside its bytes. */
const MESSAGE_OVERHEAD_BYTES = 512;
/** The least time between two warnings. */
const WARNING_MS = 10_000;
/** How long `close` waits for the last messages to leave. */
const CLOSE_MS = 1000;

/** Carries out a command of another server. `respond` is null unless that server waits for a response. */
export type CommandHandler = (command: Command, respond: ((response: Response) => void) | null) => void;

/** Receives the responses to a request. */
export interface Requester {
  /** Called once for each server: with its response, or with `absent` if it has left. */
  answered(response: Response): void;
  /** Called with the acknowledgement of each client, after a broadcast. */
  acknowledged?(value: unknown): void;
  /** Called once at the end, with null if nothing is missing. */
  ended?(error: Error | null): void;
}

interface PendingRequest {
  readonly requester: Requester;
  /** The servers that have not answered. */
  readonly unanswered: Set<string>;
  /** The number of acknowledgements that each server has yet to send. */
  readonly acksDue: Map<string, number>;
  readonly timer: NodeJS.Timeout;
}

/**
 * The Socket.IO servers of a cluster, as a process group. Its membership says exactly whose responses a request has to
 * wait for, so there are no heartbeats.
 */
export class ServerGroup {
  /** The handler of each namespace that this server has. */
  readonly namespaces = new Map<string, CommandHandler>();
  /** Resolves when this server is a member. */
  readonly joined: Promise<CpgGroup>;
  readonly history: History;
  readonly #name: string;
  readonly #maxQueuedBytes: number;
  readonly #pid = randomInt(...PIDS);
  readonly #requests = new Map<number, PendingRequest>();
  readonly #removeHook: () => void;
  #id = "";
  #peers: readonly string[] = [];
  #lastRequest = 0;
  #lastSend: Promise<void> = Promise.resolve();
  #queuedBytes = 0;
  readonly #warnings = new LogLimiter({ intervalMs: WARNING_MS });
  #closing: Promise<void> | null = null;

  constructor(cluster: Cluster, name: string, maxQueuedBytes: number, maxHistoryBytes: number) {
    this.history = new History(this.#pid, maxHistoryBytes);
    this.#name = name;
    this.#maxQueuedBytes = maxQueuedBytes;
    this.#removeHook = cluster.beforeClose(() => this.close());
    this.joined = cluster.cpg.join(name, {
      pid: this.#pid,
      receiver: {
        message: (nodeId, pid, data) => {
          if (pid !== this.#pid || this.history.hasUnordered) this.#receive({ nodeId, pid }, data.subarray());
        },
        membership: ({ members, joined, left }) => {
          const self = members.find(({ pid }) => pid === this.#pid);
          if (self !== undefined) this.#id = idOf(self);
          this.#setPeers(members.filter((member) => member !== self).map(idOf), left.map(idOf));
          for (const { pid } of left) this.history.left(pid);
          // A cut looks like a crash. Only a majority may assume that the lost servers have sent nothing since.
          const isCutOff =
            nodeCount(left.filter(({ reason }) => reason === "nodeDown")) >= nodeCount(members);
          if (isCutOff) this.history.clear();
          // The number tells those who have joined whether they have missed anything of this server, and an empty
          // history needs a message that offsets can name.
          if ((joined.length > 0 || isCutOff) && this.history.lastSequence > 0)
            this.record("", { kind: "mark" });
        },
        // It was sent before the two servers met, and is lost like the broadcasts before it.
        missed: () => this.history.clear(),
        disconnected: () => {
          this.#setPeers([], this.#peers);
          this.history.disconnected();
        },
      },
    });
    this.joined.then(async (group) => {
      group.on("error", ({ message }) => {
        if (this.#closing === null)
          this.warn(
            `has lost the connection to its cluster node, and can now reach only this server's clients: ${message}`,
          );
      });
      await group.closed;
      this.#setPeers([], this.#peers);
    }, this.#removeHook);
  }

  /** True while a Socket.IO server uses this group. */
  get isInUse(): boolean {
    return this.#closing === null && this.namespaces.size > 0;
  }

  /** The number of other servers that this one reaches. */
  get peerCount(): number {
    return this.#peers.length;
  }

  /** Sends a command to the other servers. If that fails, a process warning is emitted. */
  send(namespace: string, command: Command): void {
    if (this.#peers.length > 0) this.#multicast({ namespace, command }, this.#dropped);
  }

  /** An offset names a message in the history, so the first client needs one to be there. */
  startHistory(): void {
    if (this.history.lastSequence === 0) this.record("", { kind: "mark" });
  }

  /** Sends a command to the other servers, and adds it to the history of all. @throws the errors of `encodeMessage` */
  record(namespace: string, command: Command): void {
    if (this.#closing !== null) return;
    const sequence = this.history.lastSequence + 1;
    const bytes = this.#multicast({ namespace, command, sequence }, (error) => {
      this.history.dropped(sequence);
      this.#dropped(error);
    });
    // The program may change its objects later, so the history gets a copy.
    const { command: copy } = decodeMessage(bytes) as { command: Command };
    this.history.sent({ server: this.#pid, sequence, namespace, command: copy }, performance.now());
  }

  /** Sends a command to the other servers, and collects their responses for at most `waitMs`. */
  request(namespace: string, command: Command, waitMs: number, requester: Requester): void {
    if (this.#peers.length === 0) {
      queueMicrotask(() => requester.ended?.(null));
      return;
    }
    const request = ++this.#lastRequest;
    this.#multicast({ namespace, command, request }, (error) => {
      this.#dropped(error);
      this.#end(request, error);
    });
    const unanswered = new Set(this.#peers);
    const timer = setTimeout(() => {
      const nodes = [...unanswered].map((id) => Number.parseInt(id, 10)).join(", ");
      const advice = `Timed out after ${waitMs} ms: no response from the servers on these nodes: ${nodes}.`;
      this.#end(request, new CsError("CS_ERR_TIMEOUT", this.#name, { advice }));
    }, waitMs);
    this.#requests.set(request, { requester, unanswered, acksDue: new Map(), timer });
  }

  /** Leaves the group. From then on the server reaches only its own clients. */
  close(): Promise<void> {
    this.#closing ??= (async () => {
      const error = new CsError("CS_ERR_BAD_HANDLE", `${this.#name} was closed`);
      this.#peers = [];
      for (const request of [...this.#requests.keys()]) this.#end(request, error);
      const limit = delay(CLOSE_MS, undefined, { ref: false });
      await Promise.race([this.#lastSend, limit]);
      await Promise.race([this.joined.then((group) => group.close()), limit]);
      this.#removeHook();
    })();
    return this.#closing;
  }

  /** @param failed called in a later turn @throws the errors of `encodeMessage` */
  #multicast(message: Message, failed: (error: Error) => void): Buffer {
    const bytes = encodeMessage(message);
    const size = bytes.length + MESSAGE_OVERHEAD_BYTES;
    // Socket.IO cannot make its callers wait, so a queue that is full has to drop.
    if (this.#queuedBytes >= this.#maxQueuedBytes) {
      const advice = `${this.#queuedBytes} bytes are waiting to be sent to the other servers. Send less, or raise maxQueuedBytes.`;
      queueMicrotask(() => failed(new CsError("CS_ERR_TRY_AGAIN", this.#name, { advice })));
      return bytes;
    }
    this.#queuedBytes += size;
    this.#lastSend = this.joined
      .then((group) => group.multicast(bytes))
      .catch(failed)
      .then(() => {
        this.#queuedBytes -= size;
      });
    return bytes;
  }

  #receive(member: CpgMember, bytes: Uint8Array): void {
    const sender = idOf(member);
    const unreadable = unreadableFormat(bytes[0]);
    const message = unreadable === null ? decodeMessage(bytes) : null;
    if (message === null)
      this.warn(`is ignoring a message from process ${sender}: the message ${unreadable ?? "is invalid"}`);
    else if (!("response" in message)) {
      const { namespace, command, request, sequence } = message;
      if (sequence !== undefined)
        this.history.ordered(
          { server: member.pid, sequence, namespace, command },
          bytes.length,
          performance.now(),
        );
      if (member.pid === this.#pid) return;
      const respond =
        request === undefined ? null : (response: Response) => this.#respond(sender, request, response);
      const handler = this.namespaces.get(namespace);
      if (handler === undefined) respond?.({ kind: "absent" });
      else callProgram(() => handler(command, respond));
    } else if (message.to === this.#id) this.#take(sender, message.request, message.response);
  }

  #respond(to: string, request: number, response: Response): void {
    if (!this.#peers.includes(to)) return;
    try {
      this.#multicast({ to, request, response }, this.#dropped);
    } catch (error) {
      this.#dropped(error as Error);
      this.#multicast({ to, request, response: { kind: "error", value: `${error}` } }, this.#dropped);
    }
  }

  #take(sender: string, request: number, response: Response): void {
    const pending = this.#requests.get(request);
    if (pending === undefined) return;
    const { requester, unanswered, acksDue } = pending;
    const due = acksDue.get(sender) ?? 0;
    if (response.kind === "error") {
      const advice = `The server ${sender} cannot serialize its response: ${response.value}`;
      this.#end(request, new CsError("CS_ERR_FAILED_OPERATION", this.#name, { advice }));
    } else if (response.kind === "ack") {
      if (due === 0) return;
      if (due === 1) acksDue.delete(sender);
      else acksDue.set(sender, due - 1);
      callProgram(() => requester.acknowledged?.(response.value));
    } else if (unanswered.delete(sender)) {
      const { value } = response;
      if (requester.acknowledged !== undefined && typeof value === "number" && value > 0)
        acksDue.set(sender, value);
      callProgram(() => requester.answered(response));
    }
    if (unanswered.size === 0 && acksDue.size === 0) this.#end(request, null);
  }

  #end(request: number, error: Error | null): void {
    const pending = this.#requests.get(request);
    if (pending === undefined) return;
    this.#requests.delete(request);
    clearTimeout(pending.timer);
    callProgram(() => pending.requester.ended?.(error));
  }

  /** @param left may include a server that has come back, and has missed the requests in between */
  #setPeers(peers: readonly string[], left: readonly string[]): void {
    if (this.#closing !== null) return;
    this.#peers = peers;
    for (const request of [...this.#requests.keys()])
      for (const peer of left) this.#take(peer, request, { kind: "absent" });
  }

  readonly #dropped = (error: Error): void => {
    this.warn(`is dropping messages to the other servers: ${error.message}`);
  };

  /** Emits a process warning, unless there has just been one. */
  warn(text: string): void {
    const line = this.#warnings.admit("", `${this.#name} ${text}`, performance.now());
    if (line !== null) emitWarning(line, "ClusterWarning");
  }
}

function nodeCount(members: readonly CpgMember[]): number {
  return new Set(members.map(({ nodeId }) => nodeId)).size;
}

function idOf({ nodeId, pid }: CpgMember): string {
  return `${nodeId}/${pid}`;
}

/** An exception of the program's listeners becomes an uncaught one. Within a receiver it would close the group. */
function callProgram(call: () => void): void {
  try {
    call();
  } catch (error) {
    process.nextTick(() => {
      throw error;
    });
  }
}
