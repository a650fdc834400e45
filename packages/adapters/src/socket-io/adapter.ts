import type { Cluster } from "@corosync/client";
import { checkOptions, type OptionSchemas, POSITIVE, STRING } from "@corosync/support";
import { Adapter, type BroadcastOptions, type Room, type Session } from "socket.io-adapter";
import { WAIT_MS, WAIT_MS_SCHEMA } from "../wait-ms.ts";
import type { Command, Response, Selection } from "./messages.ts";
import { ServerGroup } from "./server-group.ts";

const MAX_QUEUED_BYTES = 16 * 1024 * 1024;
const MAX_HISTORY_BYTES = 16 * 1024 * 1024;
/** The type of a packet that carries an event. */
const EVENT = 2;

/** The options of `socketIoAdapter`. */
export interface SocketIoAdapterOptions {
  /**
   * The name of the group of Socket.IO servers to join. Only servers that use the same name exchange messages. Defaults
   * to "default". A program's second server must give a name, which may be "default".
   */
  readonly name?: string;
  /**
   * How long `fetchSockets` and `serverSideEmit` wait for a response from a server that is still in the cluster, in
   * milliseconds. Defaults to 5000.
   */
  readonly waitMs?: number;
  /**
   * The limit for messages that are waiting to be sent to the other servers, in bytes. While the queue is at this
   * limit, further messages reach only this server's own clients. Defaults to 16 MiB.
   */
  readonly maxQueuedBytes?: number;
  /**
   * How many bytes of recent events and sessions each server keeps for Socket.IO's connection state recovery. Defaults
   * to 16 MiB.
   */
  readonly maxHistoryBytes?: number;
}

const OPTIONS: OptionSchemas<SocketIoAdapterOptions> = {
  name: STRING,
  waitMs: WAIT_MS_SCHEMA,
  maxQueuedBytes: POSITIVE,
  maxHistoryBytes: POSITIVE,
};

/** The adapter class that `socketIoAdapter` returns. Pass the class to `io.adapter` of exactly one Socket.IO server. */
export type SocketIoAdapter = typeof Adapter & {
  /**
   * Disconnects this Socket.IO server from the other servers in the cluster. Closing the cluster has the same effect.
   */
  close(): Promise<void>;
};

/** The part of a Socket.IO packet that is not specific to a server. */
interface Packet {
  readonly type: number;
  readonly data: unknown[];
  /** The number of the acknowledgement that the sender expects. */
  readonly id?: number;
}

/** What the adapter uses of a namespace. */
interface Namespace {
  readonly name: string;
  readonly server: {
    /** Absent before Socket.IO 4.6, which introduced connection state recovery. */
    readonly _opts?: { readonly connectionStateRecovery?: { maxDisconnectionDuration: number } };
  };
}

/** What `fetchSockets` reports of a socket. */
interface SocketDetails {
  readonly id: string;
  readonly handshake: object;
  readonly rooms: Iterable<Room>;
  readonly data: unknown;
}

/**
 * The adapter of one namespace. It acts on its own sockets at once, so that they are served while the ring stalls and
 * get a broadcast in order with what is sent to them directly.
 */
class NamespaceAdapter extends Adapter {
  readonly #group: ServerGroup;
  readonly #waitMs: number;
  readonly #namespace: string;
  /** How long the session of a disconnected client is kept; undefined without connection state recovery. */
  readonly #recoveryMs: number | undefined;

  constructor(nsp: Namespace, group: ServerGroup, waitMs: number) {
    super(nsp);
    this.#group = group;
    this.#waitMs = waitMs;
    this.#namespace = nsp.name;
    this.#recoveryMs = nsp.server._opts?.connectionStateRecovery?.maxDisconnectionDuration;
    if (group.namespaces.has(nsp.name))
      throw new Error(
        `The adapter already serves the namespace ${nsp.name}. Call socketIoAdapter once for each server.`,
      );
    group.namespaces.set(nsp.name, this.#handle);
    if (this.#recoveryMs !== undefined) group.startHistory();
  }

  override close(): void {
    const { namespaces } = this.#group;
    if (namespaces.get(this.#namespace) === this.#handle) namespaces.delete(this.#namespace);
  }

  override serverCount(): Promise<number> {
    return Promise.resolve(1 + this.#group.peerCount);
  }

  override broadcast(packet: Packet, options: BroadcastOptions): void {
    const command = broadcastOf(packet, options);
    if (this.#isRecoverable(packet, options) && !options.flags?.local)
      this.#group.record(this.#namespace, command);
    // With recovery, `socket.emit` comes here too. One that expects an acknowledgement is for a client of this server.
    else if (packet.id === undefined) this.#send(options, command);
    this.#deliver(packet, options);
  }

  override persistSession({ sid, pid, rooms, data }: Omit<Session, "missedPackets">): void {
    try {
      this.#group.record(this.#namespace, { kind: "session", sid, pid, rooms, data });
    } catch (error) {
      // Socket.IO is closing the socket, and would not finish after an exception.
      this.#group.warn(
        `cannot keep the session of a client, because socket.data cannot be serialized: ${error}`,
      );
    }
  }

  override async restoreSession(pid: string, offset: string): Promise<Session> {
    const { history } = this.#group;
    // A client can be faster than the messages about its session, but each server sends those before its answer.
    await new Promise((resolve, reject) =>
      this.#collect({ kind: "mark" }, this.#waitMs, (error) =>
        error === null ? resolve(null) : reject(error),
      ),
    );
    const session = history.session(this.#namespace, pid, performance.now() - this.#recoveryMs!);
    const missedPackets = session && history.missed(this.#namespace, session.rooms, offset);
    // Socket.IO then treats the client as a new one.
    if (session === null || missedPackets === null)
      throw new Error(
        "cannot restore the client's session: the session or its offset is not in this server's history",
      );
    this.#group.record(this.#namespace, { kind: "restored", pid });
    return { ...session, missedPackets };
  }

  /** Socket.IO waits for one call of `counted` for each server of `serverCount`, and then for that many `ack`s. */
  override broadcastWithAck(
    packet: Packet,
    options: BroadcastOptions,
    counted: (clientCount: number) => void,
    ack: (value: unknown) => void,
  ): void {
    if (options.flags?.local) for (let peer = 0; peer < this.#group.peerCount; peer++) counted(0);
    else
      this.#group.request(this.#namespace, broadcastOf(packet, options), options.flags?.timeout ?? 0, {
        answered: ({ value }) => counted(typeof value === "number" ? value : 0),
        acknowledged: ack,
      });
    super.broadcastWithAck(packet, options, counted, ack);
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): void {
    this.#send(options, { kind: "join", sockets: selectionOf(options), rooms });
    super.addSockets(options, rooms);
  }

  override delSockets(options: BroadcastOptions, rooms: Room[]): void {
    this.#send(options, { kind: "leave", sockets: selectionOf(options), rooms });
    super.delSockets(options, rooms);
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): void {
    this.#send(options, { kind: "disconnect", sockets: selectionOf(options), close });
    super.disconnectSockets(options, close);
  }

  override async fetchSockets(options: BroadcastOptions): Promise<unknown[]> {
    const local = super.fetchSockets(options);
    if (options.flags?.local) return await local;
    const remote = await new Promise<unknown[]>((resolve, reject) => {
      const command = { kind: "fetch", sockets: selectionOf(options) } as const;
      this.#collect(command, options.flags?.timeout ?? this.#waitMs, (error, results) =>
        error === null ? resolve(results) : reject(error),
      );
    });
    return [...(await local), ...remote.flat()];
  }

  /** Serves `allSockets`. */
  override async sockets(rooms: Set<Room>): Promise<Set<string>> {
    const sockets = (await this.fetchSockets({ rooms })) as SocketDetails[];
    return new Set(sockets.map(({ id }) => id));
  }

  override serverSideEmit(data: unknown[]): void {
    const callback = data.at(-1);
    if (typeof callback !== "function") this.#group.send(this.#namespace, { kind: "emit", data });
    else
      this.#collect({ kind: "emit", data: data.slice(0, -1) }, this.#waitMs, (error, results) =>
        callback(error, results),
      );
  }

  #isRecoverable({ type, id }: Packet, { flags }: BroadcastOptions): boolean {
    return this.#recoveryMs !== undefined && type === EVENT && id === undefined && !flags?.volatile;
  }

  /** Sends a packet to this server's clients. They take the last argument of an event as their offset. */
  #deliver(packet: Packet, options: BroadcastOptions): void {
    if (!this.#isRecoverable(packet, options)) super.broadcast(packet, options);
    else super.broadcast({ ...packet, data: [...packet.data, this.#group.history.offset] }, options);
  }

  #send({ flags }: BroadcastOptions, command: Command): void {
    if (!flags?.local) this.#group.send(this.#namespace, command);
  }

  #collect(command: Command, waitMs: number, done: (error: Error | null, results: unknown[]) => void): void {
    const results: unknown[] = [];
    this.#group.request(this.#namespace, command, waitMs, {
      answered: ({ kind, value }) => {
        if (kind === "result") results.push(value);
      },
      ended: (error) => done(error, results),
    });
  }

  readonly #handle = (command: Command, respond: ((response: Response) => void) | null): void => {
    const result = (value: unknown) => respond?.({ kind: "result", value });
    if (command.kind === "emit") {
      this.nsp._onServerSideEmit(respond === null ? command.data : [...command.data, result]);
      return;
    }
    if (!("sockets" in command)) {
      result(null);
      return;
    }
    const { rooms, except, volatile = false, compress = true } = command.sockets;
    const options = { rooms: new Set(rooms), except: new Set(except), flags: { volatile, compress } };
    switch (command.kind) {
      case "broadcast": {
        const packet = { type: command.type, data: command.data };
        if (respond === null) this.#deliver(packet, options);
        else super.broadcastWithAck(packet, options, result, (value) => respond({ kind: "ack", value }));
        break;
      }
      case "join":
        super.addSockets(options, command.rooms);
        break;
      case "leave":
        super.delSockets(options, command.rooms);
        break;
      case "disconnect":
        super.disconnectSockets(options, command.close);
        break;
      case "fetch":
        void super.fetchSockets(options).then((sockets) => result(sockets.map(detailsOf)));
    }
  };
}

function selectionOf({ rooms, except, flags }: BroadcastOptions): Selection {
  return {
    rooms: [...rooms],
    except: [...(except ?? [])],
    volatile: flags?.volatile,
    compress: flags?.compress,
  };
}

function broadcastOf({ type, data }: Packet, options: BroadcastOptions): Command {
  return { kind: "broadcast", sockets: selectionOf(options), type, data };
}

function detailsOf({ id, handshake, rooms, data }: SocketDetails): SocketDetails {
  // Session middleware that is run on the handshake leaves its store there.
  return { id, handshake: { ...handshake, sessionStore: undefined }, rooms: [...rooms], data };
}

/** For each cluster object, the Socket.IO servers with the default name, and the latest group of each. */
const defaultServers = new WeakMap<Cluster, Map<object, ServerGroup>>();

/** Records a server with the default name. A second one must ask for that name, because the two share all broadcasts. */
function addDefaultServer(cluster: Cluster, server: object, group: ServerGroup, isExplicit: boolean): void {
  const servers = defaultServers.get(cluster) ?? new Map<object, ServerGroup>();
  for (const [other, { isInUse }] of servers) if (other === server || !isInUse) servers.delete(other);
  if (servers.size > 0 && !isExplicit)
    throw new TypeError(
      'This program already has a Socket.IO server with the default name, and a second one would share its rooms and broadcasts. Give the second socketIoAdapter its own name, or pass name: "default" to share them.',
    );
  defaultServers.set(cluster, servers.set(server, group));
}

/**
 * Creates a Socket.IO adapter that connects one server to the other Socket.IO servers in the cluster, so that
 * broadcasts and rooms work across instances. The adapter needs no majority, and this function does not wait for other
 * instances.
 *
 * When the cluster excludes a server, acknowledgements that are already pending from that server's clients wait until
 * your `timeout` expires.
 *
 * Connection state recovery needs Socket.IO 4.6. It stores `socket.data` as JSON, with support for binary values. As
 * with other adapters, the client must have received an event, and its server must have noticed the disconnection;
 * clients of a killed server start a new session. `socket.recovered` is also false if another server does not answer
 * within `waitMs`, or if the new server has missed events (because of a late start, a partition or overload). Volatile
 * events, events with an acknowledgement and those of `io.local` are not kept.
 *
 * A server cannot tell a partition from a crash. After losing contact with half or more of the instances at once, it
 * cannot recover earlier sessions. The majority continues to recover clients, but its clients miss what the other side
 * sends during the partition.
 *
 * @returns the adapter class to pass to `io.adapter`. Call this function once for each server.
 * @throws TypeError if an option is invalid; CsError if the servers' process group cannot be joined
 * @example
 * ```ts
 * import { socketIoAdapter } from "@corosync/adapters/socket.io";
 * import { openCluster } from "@corosync/embedded";
 * import { Server } from "socket.io";
 *
 * const cluster = await openCluster();
 * const io = new Server(3000, { adapter: await socketIoAdapter(cluster) });
 * io.on("connection", (socket) => {
 *   socket.on("chat", (text) => io.emit("chat", text)); // reaches the clients of all instances
 * });
 * ```
 */
export async function socketIoAdapter(
  cluster: Cluster,
  options: SocketIoAdapterOptions = {},
): Promise<SocketIoAdapter> {
  checkOptions(options, OPTIONS);
  const {
    name = "default",
    waitMs = WAIT_MS,
    maxQueuedBytes = MAX_QUEUED_BYTES,
    maxHistoryBytes = MAX_HISTORY_BYTES,
  } = options;
  const group = new ServerGroup(cluster, `socket.io:${name}`, maxQueuedBytes, maxHistoryBytes);
  await group.joined;
  return class extends NamespaceAdapter {
    constructor(nsp: Namespace) {
      if (name === "default" && !group.isInUse)
        addDefaultServer(cluster, nsp.server, group, options.name !== undefined);
      super(nsp, group, waitMs);
    }

    static close(): Promise<void> {
      return group.close();
    }
  };
}
