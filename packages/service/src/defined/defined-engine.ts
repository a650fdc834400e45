import { ByteSpan } from "@corosync/codec";
import { FORMATS } from "@corosync/codec/internal";
import { type Icmap, nodeKey } from "@corosync/icmap";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import type { CsErrorName } from "@corosync/ipc/internal";
import type { TypedEvent } from "../client/listeners.ts";
import type { MessageHandler, RequestHandler, ServiceEngine, ServiceHost, SyncCallbacks } from "../engine.ts";
import { responseHeader } from "../message-header.ts";
import { answer, writeResponseHeader } from "../responses.ts";
import { VALUES } from "../serializer.ts";
import type { ServiceDefinition } from "./definition.ts";
import {
  decodeText,
  describeThrown,
  encodeText,
  MESSAGE,
  REQUEST,
  RING_AT,
  TEXT_AT,
  VERSION_AT,
} from "./protocol.ts";
import {
  afterExchange,
  beforeFirstRing,
  partsOf,
  type Refusal,
  type ReplicatedState,
  requireSynchronous,
} from "./replicated-state.ts";
import { StateExchange } from "./state-exchange.ts";

/** A request that has not been answered. */
interface Call {
  readonly connection: ServerConnection;
  readonly id: number;
  readonly version: number;
  /** A copy of the request. For a command it becomes the message. */
  readonly bytes: ByteSpan;
  /** Set if it will not be run. */
  refusal: Refusal | null;
}

type Outcome = { readonly result: unknown } | { readonly thrown: unknown } | Refusal;

/** The most calls of all clients that wait for their answers, and the most bytes of them. Further ones wait in their connections. */
const MAX_CALLS = 16_384;
const MAX_CALL_BYTES = 8 * 1024 * 1024;
/** Queries that wait for a command are all answered in one turn, when it has come back. */
const MAX_QUERIES = 64;

const NO_QUORUM: Refusal = {
  code: "CS_ERR_TRY_AGAIN",
  advice: "This node is not quorate. The command was not applied.",
};

const TOO_FEW_NODES: Refusal = {
  code: "CS_ERR_TRY_AGAIN",
  advice:
    "The ring is quorate, but the service does not run on a majority of the cluster's nodes. The command was not applied.",
};

/**
 * Runs a service that `defineService` describes.
 *
 * A command is applied only in the ring for which it was sent. One that is still queued when the members change may be
 * partly sent, and a node that joins would then miss it. So all nodes ignore it, and its own node sends it again.
 */
export class DefinedEngine implements ServiceEngine {
  readonly id: number;
  readonly name: string;
  readonly ipcName: string;
  readonly description: string;
  readonly subsystem: string;
  readonly unloadPriority = 0;
  readonly formats = FORMATS;
  /** Called after each change of the state. The simulator compares the nodes with it. */
  onChange: ((replicated: ReplicatedState, cause: string) => void) | null = null;
  readonly requests: readonly RequestHandler[] = Object.values(REQUEST).map((id) => ({
    flowControl: id === REQUEST.command,
    handle: (connection, request) => this.#request(connection, id, request),
  }));
  readonly messages: readonly MessageHandler[] = Object.values(MESSAGE).map((fn) => (nodeId, message) => {
    if (message.length < TEXT_AT || message.u32(RING_AT) !== this.#ring.sequence >>> 0) return;
    const text = decodeText(message.subarray(TEXT_AT));
    if (fn === MESSAGE.command) this.#command(nodeId, text);
    else this.#exchange?.deliver(nodeId, fn, text);
  });
  readonly sync: SyncCallbacks = {
    init: ({ members, ringId }) => {
      const { name } = this;
      const own = { name, release: this.#release, incarnation: this.#incarnation } as const;
      this.#ring = ringId;
      this.#exchange = new StateExchange(
        this.#host,
        ringId.sequence >>> 0,
        members,
        own,
        partsOf(this.#replicated),
      );
      this.#sent = 0;
    },
    process: () => this.#exchange!.process(),
    memberDone: (nodeId) => this.#exchange!.memberDone(nodeId),
    activate: () => this.#activate(),
    // The next `init` replaces the exchange.
    abort: () => undefined,
  };
  readonly #definition: ServiceDefinition;
  readonly #release: string;
  readonly #initial: object;
  #host!: ServiceHost;
  #incarnation = 0;
  #replicated!: ReplicatedState;
  #ring = { representative: 0, sequence: 0 };
  /** Not null from a regular configuration until the service is activated in it. */
  #exchange: StateExchange | null = null;
  /** The calls in the order in which they are answered, from `#first` on. */
  #calls: Call[] = [];
  #first = 0;
  #callBytes = 0;
  #queries = 0;
  /** How many of these calls have been sent in this ring, or need no sending. */
  #sent = 0;
  #waitsForRoom = false;
  /** Two quorate rings share a node, but that carries the state from one to the other only if it runs the service. */
  #isOnEnoughNodes = false;
  readonly #unanswered = new Map<ServerConnection, number>();
  readonly #subscribers = new Set<ServerConnection>();

  /** @param release names the code; see `Announcement` */
  constructor(definition: ServiceDefinition, release: string, initial: object) {
    this.#definition = definition;
    this.#release = release;
    this.#initial = initial;
    this.id = definition.id;
    this.name = definition.name;
    this.ipcName = definition.name;
    this.description = `${definition.name}, ${release}`;
    this.subsystem = definition.name.slice(0, 6).toUpperCase();
  }

  start(host: ServiceHost): void {
    this.#host = host;
    this.#incarnation = host.random() >>> 0;
    this.#replicated = beforeFirstRing({
      id: `initial ${host.nodeId}.${this.#incarnation}`,
      version: this.#definition.version ?? 0,
      members: [],
      quorateSequence: 0,
      origin: "initial",
      state: this.#initial,
    });
    host.quorum.subscribe(() => this.#noteQuorum());
  }

  synchronized(): void {
    this.#noteQuorum();
    this.#send();
  }

  messageUnreadable(nodeId: number, reason: string): void {
    this.#exchange?.fail(nodeId, reason);
  }

  connectionClosed(connection: ServerConnection): void {
    this.#subscribers.delete(connection);
  }

  #activate(): void {
    const { representative, sequence } = this.#ring;
    this.#replicated = afterExchange(this.#definition, this.#replicated, this.#exchange!.result(), {
      name: `${representative}.${sequence}`,
      host: this.#host,
      emit: (event) => this.#emit(event),
    });
    const ringSize = this.#exchange!.members.length;
    this.#exchange = null;
    this.onChange?.(this.#replicated, "a change of the members");
    if (this.#replicated.name !== "running") return;
    const { members } = this.#replicated.context;
    const nodeCount = Math.max(ringSize, listedNodeCount(this.#host.map));
    this.#isOnEnoughNodes = members.length === ringSize || 2 * members.length > nodeCount;
    const event = { type: "synchronized", members };
    this.#emit(event);
  }

  #noteQuorum(): void {
    const { quorum, synchronizing } = this.#host;
    if (
      this.#replicated.name === "running" &&
      !synchronizing &&
      quorum.hasProvider &&
      this.#quorumRefusal() === null
    )
      this.#replicated.part.quorateSequence = this.#ring.sequence;
  }

  #request(connection: ServerConnection, id: number, request: ByteSpan): RequestOutcome {
    if (request.length < TEXT_AT) throw new RangeError(`a request of ${request.length} bytes has no version`);
    const version = request.u32(VERSION_AT);
    const unanswered = this.#unanswered.get(connection) ?? 0;
    if (id !== REQUEST.command && unanswered === 0) {
      this.#answerLocally({ connection, id, version, bytes: request, refusal: null });
      return "done";
    }
    const isFull = this.#calls.length - this.#first >= MAX_CALLS || this.#callBytes >= MAX_CALL_BYTES;
    if (isFull || this.#waitsForRoom || this.#queries >= MAX_QUERIES) return "later";
    if (id !== REQUEST.command) this.#queries++;
    this.#calls.push({ connection, id, version, bytes: new ByteSpan(request.copy()), refusal: null });
    this.#callBytes += request.length;
    this.#unanswered.set(connection, unanswered + 1);
    this.#send();
    return "done";
  }

  /** Multicasts the commands that have not been sent in this ring, or refuses them. */
  #send(): void {
    if (this.#waitsForRoom) return;
    if (!this.#multicastCommands()) {
      this.#waitsForRoom = true;
      this.#host.afterToken(() => {
        this.#waitsForRoom = false;
        this.#send();
        return true;
      });
    }
    this.#answerUpToCommand();
  }

  /** @returns false if the ring has no room */
  #multicastCommands(): boolean {
    for (; !this.#host.synchronizing && this.#first + this.#sent < this.#calls.length; this.#sent++) {
      const call = this.#calls[this.#first + this.#sent]!;
      if (call.id !== REQUEST.command) continue;
      call.refusal ??= this.#versionRefusal(call) ?? this.#commandRefusal();
      call.bytes.setU32(RING_AT, this.#ring.sequence >>> 0);
      if (call.refusal === null && !this.#host.multicast(MESSAGE.command, call.bytes)) return false;
    }
    return true;
  }

  #versionRefusal({ version }: Call): Refusal | null {
    const own = this.#definition.version ?? 0;
    if (version === own) return null;
    return {
      code: "CS_ERR_VERSION",
      advice: `This program has version ${version} of the service, but its node has version ${own}.`,
    };
  }

  #commandRefusal(): Refusal | null {
    if (this.#replicated.name === "suspended") return this.#replicated.refusal;
    return this.#definition.requireQuorum === true ? this.#quorumRefusal() : null;
  }

  #quorumRefusal(): Refusal | null {
    const { quorate, hasProvider } = this.#host.quorum;
    return !quorate ? NO_QUORUM : hasProvider && !this.#isOnEnoughNodes ? TOO_FEW_NODES : null;
  }

  #command(nodeId: number, text: string): void {
    const replicated = this.#replicated;
    if (this.#exchange !== null || replicated.name !== "running") return;
    const count = replicated.applied.get(nodeId);
    if (count === undefined) return;
    replicated.applied.set(nodeId, count + 1);
    const { members, emit } = replicated.context;
    const outcome = run(this.#definition.commands, text, replicated.part.state, { nodeId, members, emit });
    this.onChange?.(replicated, `the command ${text.split(" ", 1)}`);
    if (nodeId !== this.#host.nodeId || this.#sent === 0) return;
    respond(this.#takeCall(), outcome);
    this.#answerUpToCommand();
  }

  /** Answers the first calls, as far as they do not wait for a message. */
  #answerUpToCommand(): void {
    while (this.#sent > 0) {
      const { id, refusal } = this.#calls[this.#first]!;
      if (id !== REQUEST.command) this.#answerLocally(this.#takeCall());
      else if (refusal !== null) respond(this.#takeCall(), refusal);
      else return;
    }
  }

  #takeCall(): Call {
    const call = this.#calls[this.#first++]!;
    this.#sent--;
    if (call.id !== REQUEST.command) this.#queries--;
    this.#callBytes -= call.bytes.length;
    if (2 * this.#first >= this.#calls.length) {
      this.#calls = this.#calls.slice(this.#first);
      this.#first = 0;
    }
    const unanswered = this.#unanswered.get(call.connection)! - 1;
    if (unanswered === 0) this.#unanswered.delete(call.connection);
    else this.#unanswered.set(call.connection, unanswered);
    return call;
  }

  #answerLocally(call: Call): void {
    const replicated = this.#replicated;
    const refusal = this.#versionRefusal(call);
    const query = (state: object) =>
      run(this.#definition.queries ?? {}, decodeText(call.bytes.subarray(TEXT_AT)), state, undefined);
    if (refusal !== null) respond(call, refusal);
    else if (call.id === REQUEST.subscribe) {
      if (call.connection.open) this.#subscribers.add(call.connection);
      answer(call.connection, call.id, null);
    } else if (replicated.name === "running") respond(call, query(replicated.part.state));
    else respond(call, replicated.readable === null ? replicated.refusal : query(replicated.readable));
  }

  /** It never throws, because a command would then take another course on the nodes that have subscribers. */
  #emit(event: TypedEvent): void {
    if (this.#subscribers.size === 0) return;
    try {
      const bytes = encodeText(responseHeader.size, VALUES.stringify(event));
      if (bytes === null) throw new RangeError("It is larger than 1 MiB.");
      writeResponseHeader(bytes, REQUEST.subscribe, null);
      for (const subscriber of this.#subscribers) subscriber.event(bytes.length).write(0, bytes.subarray());
    } catch (error) {
      const reason = `An event of the service ${this.name} cannot be sent. ${describeThrown(error).message}`;
      for (const subscriber of this.#subscribers) subscriber.close(reason);
    }
  }
}

function listedNodeCount(map: Icmap): number {
  let count = 0;
  while (["nodeid", "name", "ring0_addr"].some((field) => map.has(nodeKey(count, field)))) count++;
  return count;
}

/** @param text the name of a command or query, a space, and its argument */
function run<Context>(
  operations: Readonly<Record<string, (state: object, argument: never, context: Context) => unknown>>,
  text: string,
  state: object,
  context: Context,
): Outcome {
  const end = text.indexOf(" ");
  const name = text.slice(0, end);
  if (!Object.hasOwn(operations, name))
    return {
      code: "CS_ERR_NOT_SUPPORTED",
      advice: "The service on this node does not have it. Restart the node with the program's version.",
    };
  try {
    return {
      result: requireSynchronous(
        operations[name]!(state, VALUES.parse(text.slice(end + 1)) as never, context),
      ),
    };
  } catch (thrown) {
    return { thrown };
  }
}

function respond({ connection, id }: Call, outcome: Outcome): void {
  const send = (error: CsErrorName | null, text: string) => {
    const bytes = encodeText(responseHeader.size, text);
    if (bytes === null) throw new RangeError("It is larger than 1 MiB.");
    writeResponseHeader(bytes, id, error);
    connection.respond(bytes.length).write(0, bytes.subarray());
  };
  try {
    if ("result" in outcome) send(null, VALUES.stringify(outcome.result));
    else if ("thrown" in outcome)
      send("CS_ERR_FAILED_OPERATION", VALUES.stringify(describeThrown(outcome.thrown)));
    else send(outcome.code, outcome.advice);
  } catch (error) {
    send(
      "CS_ERR_MESSAGE_ERROR",
      `It has run, but its result cannot be sent. ${describeThrown(error).message}`,
    );
  }
}
