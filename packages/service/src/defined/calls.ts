import type { ByteSpan } from "@corosync/codec";
import type { ServerConnection } from "@corosync/ipc";
import { invariantViolated } from "@corosync/support";
import { responseHeader } from "../message-header.ts";
import { writeResponseHeader } from "../responses.ts";
import { encodeText, REPLY_CODES, REQUEST, type Reply } from "./protocol.ts";
import type { Availability } from "./service-status.ts";

/** The most calls of all clients that wait for their answers, and the most bytes of them. Further ones wait in their connections. */
const MAX_CALLS = 16_384;
const MAX_CALL_BYTES = 8 * 1024 * 1024;
/** Queries have a lower limit of their own, because even a small one may have a result of 1 MiB. */
const MAX_QUERIES = 64;

export const SUCCESS: Reply = { kind: "result", text: "" };
const TOO_LARGE: Reply = {
  kind: "unsendable",
  text: "The call has run, but its result cannot be sent. The value is larger than 1 MiB when serialized.",
};

export interface Client {
  readonly connection: ServerConnection;
  /** Its unanswered calls are a list from `first` to `last`, because responses keep the order of the requests. */
  first: Call | null;
  last: Call | null;
  /** Its last command, until that has come back from the ring. Queries wait for it. */
  awaited: SentCommand | null;
  /** Whether a call was deferred. So are all that follow until the client sends `wait`, or they would overtake it. */
  isDeferred: boolean;
  /** Its unanswered `wait`, with the reason that it has been told. */
  wait: { readonly call: Call; readonly reason: string } | null;
  hasSentCommands: boolean;
}

export interface Call {
  readonly client: Client;
  /** One of `REQUEST`. */
  readonly id: number;
  readonly bytes: number;
  reply: Reply | null;
  next: Call | null;
}

/** A command that has been multicast, and is not answered. */
export interface SentCommand {
  readonly call: Call;
  readonly number: number;
  /**
   * Whether the ring delivered it to this node in its round. If not, no node applies it, because a sender always
   * receives its own messages.
   */
  isOrdered: boolean;
  /** The client's queries between this command and its next one. */
  readonly queries: { readonly call: Call; readonly text: string }[];
}

/** The clients of a service on this node, and their unanswered calls. */
export class Calls {
  readonly clients = new Map<ServerConnection, Client>();
  /** By their numbers. */
  readonly commands = new Map<number, SentCommand>();
  nextCommandNumber = 1;
  #count = 0;
  #bytes = 0;
  #queries = 0;

  /** @param roomFreed called when `isFull` becomes false */
  constructor(readonly roomFreed: () => void) {}

  get isFull(): boolean {
    return this.#count >= MAX_CALLS || this.#bytes >= MAX_CALL_BYTES || this.#queries >= MAX_QUERIES;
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
    // This frees the room of its calls. The replies arrive only if it is the node that closes the connection.
    const reply: Reply = { kind: "outcomeUnknown", text: "The connection to the node has been closed." };
    for (let call = client.first; call !== null; call = call.next) this.answer(call, reply);
  }

  add(client: Client, id: number, bytes: number): Call {
    const call: Call = { client, id, bytes, reply: null, next: null };
    if (client.last === null) client.first = call;
    else client.last.next = call;
    client.last = call;
    this.#account(call, 1);
    return call;
  }

  /** Adds the command that has just been multicast with `nextCommandNumber`. */
  addCommand(client: Client, bytes: number): void {
    const call = this.add(client, REQUEST.command, bytes);
    const number = this.nextCommandNumber++;
    client.awaited = { call, number, isOrdered: false, queries: [] };
    client.hasSentCommands = true;
    this.commands.set(number, client.awaited);
  }

  /** Sets the reply of a call, unless it has one, and sends the replies that are due. */
  answer(call: Call, reply: Reply): void {
    if (call.reply !== null) return;
    const { client } = call;
    const wasFull = this.isFull;
    call.reply = reply;
    if (reply.kind === "deferred") client.isDeferred = true;
    while (client.first?.reply) {
      respond(client.connection, client.first.id, client.first.reply);
      this.#account(client.first, -1);
      client.first = client.first.next;
    }
    if (client.first === null) client.last = null;
    if (wasFull && !this.isFull) this.roomFreed();
  }

  /** Answers a `wait` when the service serves or has stopped, or has another reason not to serve. */
  answerWait(client: Client, availability: Availability): void {
    if (client.wait === null) return;
    const { call, reason } = client.wait;
    const reply = availability.state === "serving" ? SUCCESS : refusalOf(availability);
    if (reply.kind === "deferred" && reply.text === reason) return;
    client.wait = null;
    this.answer(call, reply);
  }

  /**
   * Ends the commands and queries of earlier rounds. Those that are certain not to have run are deferred.
   * @param reason why the outcome of the others is unknown
   */
  abandon(mayBeApplied: (command: SentCommand) => boolean, reason: string): void {
    const unknown: Reply = { kind: "outcomeUnknown", text: `The command may have been applied. ${reason}` };
    for (const command of this.commands.values())
      if (mayBeApplied(command)) this.answer(command.call, unknown);
    this.commands.clear();
    for (const client of this.clients.values()) {
      client.awaited = null;
      for (let call = client.first; call !== null; call = call.next)
        if (call.id !== REQUEST.wait) this.answer(call, { kind: "deferred", text: reason });
    }
  }

  /** Fails the queries that are under way. They are not repeated, because one of them may have ended the process. */
  failQueries(reason: string): void {
    for (const client of this.clients.values())
      for (let call = client.first; call !== null; call = call.next)
        if (call.id === REQUEST.query) this.answer(call, refusalOf({ state: "stopped", reason }));
  }

  #account({ id, bytes }: Call, sign: 1 | -1): void {
    this.#count += sign;
    this.#bytes += sign * bytes;
    if (id === REQUEST.query) this.#queries += sign;
    if (Math.min(this.#count, this.#bytes, this.#queries) < 0) invariantViolated("a call is answered twice");
  }
}

/** The reply to a call that is not run. */
export function refusalOf(availability: Availability): Reply {
  if (availability.state === "serving")
    return {
      kind: "deferred",
      text: "This call was deferred, because an earlier call on its connection was deferred.",
    };
  if (availability.state !== "stopped") return { kind: "deferred", text: availability.reason };
  return { kind: "stopped", text: `The service has stopped on this node. ${availability.reason}` };
}

/** The result is valid until the next text is encoded. It is null if the text is too long. */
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
