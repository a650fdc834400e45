import type { ByteSpan } from "@corosync/codec";
import { responseHeader } from "@corosync/engine";
import { writeResponseHeader } from "@corosync/engine/internal";
import type { ServerConnection } from "@corosync/ipc";
import { invariantViolated } from "@corosync/support";
import {
  encodeText,
  operationOf,
  REPLY_CODES,
  REQUEST,
  type Reply,
  type Request,
} from "../protocol/requests.ts";
import type { OperationCounter } from "../status/call-statistics.ts";
import type { Availability } from "../status/service-status.ts";

/**
 * The limits on the number and the total size of unanswered calls, over all clients of a service on this node. Further
 * requests wait in their connections.
 */
const MAX_CALLS = 16_384;
const MAX_CALL_BYTES = 8 * 1024 * 1024;
/**
 * The limit on unanswered queries. It is lower than the limit on calls, because even a small query may have a result of
 * 1 MiB.
 */
const MAX_QUERIES = 64;

export const SUCCESS: Reply = { kind: "result", text: "" };
export const NOT_REPEATED: Reply = {
  kind: "outcomeUnknown",
  text: "The command may have been applied. It was not repeated, because it may have hung or exhausted the memory of the service's process.",
};
const TOO_LARGE: Reply = {
  kind: "unsendable",
  text: "The call has run, but its result cannot be sent. The value is larger than 1 MiB when serialized.",
};

/** The state that a service keeps for one client connection. */
export interface Client {
  readonly connection: ServerConnection;
  /**
   * The head of the linked list of the client's unanswered calls, which ends at `last`. Responses must be sent in the
   * order of the requests.
   */
  first: Call | null;
  last: Call | null;
  /**
   * The client's latest command, until the ring has delivered it; otherwise null. The client's later queries wait for
   * this command.
   */
  awaited: SentCommand | null;
  /**
   * True if one of the client's calls was deferred. All later calls are then deferred too until the client sends
   * `wait`, so that they cannot overtake the deferred call.
   */
  isDeferred: boolean;
  /**
   * The client's unanswered `wait` request, or null. `reason` is the last explanation that the client was given for why
   * the service is not serving.
   */
  wait: { readonly call: Call; readonly reason: string } | null;
  hasSentCommands: boolean;
}

export interface Call {
  readonly client: Client;
  /** The request type, which is a value of `REQUEST`. */
  readonly id: number;
  readonly bytes: number;
  /** True while the state machine is running the call's schema. */
  isValidating: boolean;
  /** True for a command with an idempotency key, if the service has `requireQuorum`. */
  readonly isRepeatable: boolean;
  /** Counts the call when it gets its reply. Null if the request is not counted. */
  readonly counter: OperationCounter | null;
  readonly startedMs: number;
  reply: Reply | null;
  next: Call | null;
}

/** A command that this node has multicast for a client, and has not answered yet. */
export interface SentCommand {
  readonly call: Call;
  readonly number: number;
  /** The result of `repeatIdOf` if the client may repeat the command after an unknown outcome, and otherwise null. */
  readonly repeatId: string | null;
  /**
   * True if the ring has delivered the command to this node during the round in which it was sent. If that never
   * happens, no node applies the command, because a sender always receives its own messages.
   */
  isOrdered: boolean;
  /**
   * Functions that run the queries which the client sent after this command and before its next command. They are called
   * after this command is applied.
   */
  readonly queries: (() => void)[];
}

/** The clients of a service on this node, and their unanswered calls. */
export class Calls {
  readonly clients = new Map<ServerConnection, Client>();
  /** The commands that this node has multicast and not answered yet, keyed by command number. */
  readonly commands = new Map<number, SentCommand>();
  nextCommandNumber = 1;
  /** The `repeatId` of each command that may have hung or exhausted the heap, oldest first. */
  readonly #suspects = new Set<string>();
  #count = 0;
  #bytes = 0;
  #queries = 0;
  #finished: (() => void) | null = null;

  /** @param roomFreed called when `isFull` becomes false */
  constructor(readonly roomFreed: () => void) {}

  get isFull(): boolean {
    return this.#count >= MAX_CALLS || this.#bytes >= MAX_CALL_BYTES || this.#queries >= MAX_QUERIES;
  }

  /** Calls `finished` as soon as no command or query is waiting for its answer. */
  whenFinished(finished: () => void): void {
    this.#finished = finished;
    this.#checkFinished();
  }

  #checkFinished(): void {
    const finished = this.#finished;
    if (finished === null || this.commands.size + this.#queries > 0) return;
    this.#finished = null;
    finished();
  }

  ensureClient(connection: ServerConnection): Client {
    let client = this.clients.get(connection);
    if (client === undefined) {
      client = {
        connection,
        first: null,
        last: null,
        awaited: null,
        isDeferred: false,
        wait: null,
        hasSentCommands: false,
      };
      this.clients.set(connection, client);
    }
    return client;
  }

  remove(client: Client): void {
    this.clients.delete(client.connection);
    // Answer the open calls so that they no longer count towards the limits. The client receives these replies only if
    // the node, rather than the client, is closing the connection.
    const text = "The connection to the node has been closed.";
    for (let call = client.first; call !== null; call = call.next)
      this.answer(call, { kind: call.isRepeatable ? "repeatable" : "outcomeUnknown", text });
  }

  add(
    client: Client,
    id: number,
    bytes: number,
    isRepeatable = false,
    counter: OperationCounter | null = null,
  ): Call {
    const startedMs = counter?.nowMs() ?? 0;
    const call: Call = {
      client,
      id,
      bytes,
      isValidating: false,
      isRepeatable,
      counter,
      startedMs,
      reply: null,
      next: null,
    };
    if (client.last === null) client.first = call;
    else client.last.next = call;
    client.last = call;
    this.#account(call, 1);
    return call;
  }

  /**
   * Registers the command that has just been multicast with the number `nextCommandNumber`, and increments that number.
   */
  addCommand(call: Call, request: Request): void {
    const { client } = call;
    const number = this.nextCommandNumber++;
    const repeatId = call.isRepeatable ? repeatIdOf(request) : null;
    client.awaited = { call, number, repeatId, isOrdered: false, queries: [] };
    client.hasSentCommands = true;
    this.commands.set(number, client.awaited);
  }

  /** Called when the ring has delivered this node's command, in the round in which the command was sent. */
  noteOrdered(number: number): void {
    const command = this.commands.get(number);
    if (command !== undefined) command.isOrdered = true;
  }

  /**
   * Returns true if a client is repeating by itself a command that may have hung or exhausted the heap. Such a client
   * has lost its connection before it could be told so.
   */
  repeatsSuspect(request: Request): boolean {
    return request.options.firstSentMs !== undefined && this.#suspects.has(repeatIdOf(request));
  }

  /**
   * Sets the reply of a call, unless the call already has a reply. Then sends the client's replies in request order, up
   * to the first call that has no reply yet.
   */
  answer(call: Call, reply: Reply): void {
    if (call.reply === null) this.#setReply(call, reply);
    this.#checkFinished();
  }

  #setReply(call: Call, reply: Reply): void {
    const { client } = call;
    const wasFull = this.isFull;
    call.reply = reply;
    call.counter?.count(reply, call.startedMs);
    if (reply.kind === "deferred" || reply.kind === "repeatable") client.isDeferred = true;
    while (client.first?.reply) {
      respond(client.connection, client.first.id, client.first.reply);
      this.#account(client.first, -1);
      client.first = client.first.next;
    }
    if (client.first === null) client.last = null;
    if (wasFull && !this.isFull) this.roomFreed();
  }

  /**
   * Answers the client's pending `wait` request if the service is serving, has stopped, or is unavailable for a
   * different reason than the client already knows.
   */
  answerWait(client: Client, availability: Availability): void {
    if (client.wait === null) return;
    const { call, reason } = client.wait;
    const reply = availability.state === "serving" ? SUCCESS : refusalOf(availability);
    if (reply.kind === "deferred" && reply.text === reason) return;
    client.wait = null;
    this.answer(call, reply);
  }

  /**
   * Answers all open commands and queries, which belong to rounds that have ended. A command for which `mayBeApplied`
   * returns true is answered with an unknown outcome. All other calls are deferred, so that the client sends them
   * again.
   *
   * @param reason a sentence for the client that explains why the calls were ended
   * @param suspectName the name of a command that may have hung or exhausted the heap, and so must not be repeated
   */
  abandon(mayBeApplied: (command: SentCommand) => boolean, reason: string, suspectName?: string): void {
    const text = `The command may have been applied. ${reason}`;
    for (const command of this.commands.values()) {
      const { repeatId } = command;
      const isSuspect = repeatId !== null && operationOf(repeatId) === suspectName;
      if (isSuspect) this.#noteSuspect(repeatId);
      const isRepeatable = repeatId !== null && !isSuspect;
      if (mayBeApplied(command))
        this.answer(command.call, { kind: isRepeatable ? "repeatable" : "outcomeUnknown", text });
    }
    this.commands.clear();
    for (const client of this.clients.values()) {
      client.awaited = null;
      for (let call = client.first; call !== null; call = call.next)
        if (call.id !== REQUEST.wait) this.answer(call, { kind: "deferred", text: reason });
    }
    this.#checkFinished();
  }

  /** Like `abandon`, for a node that cannot learn the next state. Every command that the ring has ordered may be applied. */
  abandonOrdered(reason: string): void {
    this.abandon(({ isOrdered }) => isOrdered, reason);
  }

  /**
   * Fails all unanswered queries, and the calls whose schemas were running, after the service's process has died. These
   * calls are not retried, because one of them may have caused the crash.
   *
   * @param isCauseKnown true if an entry has caused the failure, so that no schema is to blame
   */
  failQueries(reason: string, isCauseKnown = false): void {
    for (const client of this.clients.values())
      for (let call = client.first; call !== null; call = call.next)
        if (call.id === REQUEST.query || (call.isValidating && !isCauseKnown))
          this.answer(call, refusalOf({ state: "stopped", reason }));
  }

  #noteSuspect(repeatId: string): void {
    const [oldest] = this.#suspects.add(repeatId);
    if (this.#suspects.size > MAX_CALLS) this.#suspects.delete(oldest!);
  }

  #account({ id, bytes }: Call, sign: 1 | -1): void {
    this.#count += sign;
    this.#bytes += sign * bytes;
    if (id === REQUEST.query) this.#queries += sign;
    if (Math.min(this.#count, this.#bytes, this.#queries) < 0) invariantViolated("a call is answered twice");
  }
}

/** Returns a command's name, a space, its sequence number and its idempotency key. */
function repeatIdOf({ options, text }: Request): string {
  return `${operationOf(text)} ${options.sequence} ${options.key}`;
}

/**
 * Returns the reply to a call that this node does not run. The call fails if the service has stopped on this node, and
 * is deferred otherwise.
 */
export function refusalOf(availability: Availability): Reply {
  if (availability.state === "serving")
    return {
      kind: "deferred",
      text: "This call was deferred, because an earlier call on its connection was deferred.",
    };
  if (availability.state !== "stopped") return { kind: "deferred", text: availability.reason };
  return { kind: "stopped", text: `The service has stopped on this node. ${availability.reason}` };
}

/**
 * Encodes a response or event in a shared buffer, which is valid until the next call of `encodeText`. Returns null if
 * the message would exceed `MAX_BYTES`.
 */
export function encodeReply(id: number, { kind, text }: Reply): ByteSpan | null {
  const bytes = encodeText(responseHeader.size, text);
  if (bytes !== null) writeResponseHeader(bytes, id, REPLY_CODES[kind]);
  return bytes;
}

function respond(connection: ServerConnection, id: number, reply: Reply): void {
  const bytes = encodeReply(id, reply);
  if (bytes === null) respond(connection, id, TOO_LARGE);
  else connection.respond(bytes.length).write(0, bytes.subarray());
}
