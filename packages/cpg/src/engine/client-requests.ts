import { ByteSpan, type Struct } from "@corosync/codec";
import { tryDecode } from "@corosync/codec/internal";
import type { CsErrorName, RequestHandler } from "@corosync/engine";
import { answer, answerWith, reserveResponse } from "@corosync/engine/internal";
import type { PeerCredentials, RequestOutcome, ServerConnection } from "@corosync/ipc";
import { compareNames } from "../protocol/cpg-name.ts";
import {
  DELIVER_INITIAL_TOTEM_CONF,
  ITERATION_TYPE,
  REASON,
  REQUEST_ID,
  RESPONSE_ID,
  RING_FN,
} from "../protocol/message-ids.ts";
import {
  iterationInitializeRequest,
  iterationRequest,
  joinRequest,
  leaveRequest,
  membershipGetRequest,
  namedIterationInitializeRequest,
  zeroCopyAllocRequest,
} from "../protocol/requests.ts";
import {
  iterationInitializeResponse,
  iterationNextResponse,
  localGetResponse,
  MEMBERSHIP_GET_RESPONSE_BYTES,
  writeMembership,
} from "../protocol/responses.ts";
import { procChange } from "../protocol/ring-messages.ts";
import type { Departures } from "./departures.ts";
import type { GroupConnection } from "./group.ts";
import { type IterationEntry, Iterations } from "./iteration.ts";
import type { GroupMembership } from "./membership.ts";
import type { Multicast } from "./multicast.ts";
import { Snapshots } from "./snapshots.ts";

/** The handle in a response that refuses an iteration. */
const NO_HANDLE = 0n;

/** The error for an undecodable request made of a name and numbers: it is too short, or the name is too long. */
function nameError(layout: Struct<unknown>, request: ByteSpan): CsErrorName {
  return request.length >= layout.size ? "CS_ERR_NAME_TOO_LONG" : "CS_ERR_INVALID_PARAM";
}

/** Handles the requests of clients (spec services-cpg-sam 3.1, 5). */
export class ClientRequests {
  readonly #snapshots: Snapshots;

  constructor(
    readonly membership: GroupMembership,
    readonly departures: Departures,
    readonly multicast: Multicast,
    readonly removeBuffer: ((path: string, client: PeerCredentials) => void) | undefined,
  ) {
    this.#snapshots = new Snapshots(membership.processes);
  }

  /** Handlers by request id. */
  handlers(): readonly RequestHandler[] {
    const waitsForRing = { flowControl: true };
    const atOnce = { flowControl: false };
    const handlers: RequestHandler[] = [];
    handlers[REQUEST_ID.join] = this.#handler(waitsForRing, (connection, request) =>
      this.#join(connection, request),
    );
    handlers[REQUEST_ID.leave] = this.#handler(waitsForRing, (connection, request) =>
      this.#leave(connection, request),
    );
    handlers[REQUEST_ID.mcast] = this.#handler(waitsForRing, (connection, request) =>
      this.multicast.request(connection, request),
    );
    handlers[REQUEST_ID.membershipGet] = this.#handler(atOnce, (connection, request) =>
      this.#membershipGet(connection, request),
    );
    handlers[REQUEST_ID.localGet] = this.#handler(atOnce, (connection) => this.#localGet(connection));
    handlers[REQUEST_ID.iterationInitialize] = this.#handler(atOnce, (connection, request) =>
      this.#iterationInitialize(connection, request),
    );
    handlers[REQUEST_ID.iterationNext] = this.#handler(atOnce, (connection, request) =>
      this.#iterationNext(connection, request),
    );
    handlers[REQUEST_ID.iterationFinalize] = this.#handler(atOnce, (connection, request) =>
      this.#iterationFinalize(connection, request),
    );
    handlers[REQUEST_ID.finalize] = this.#handler(atOnce, (connection) => this.#finalize(connection));
    handlers[REQUEST_ID.zcAlloc] = this.#handler(atOnce, (connection, request) =>
      this.#zeroCopyAlloc(connection, request),
    );
    handlers[REQUEST_ID.zcFree] = this.#handler(atOnce, refuseZeroCopy);
    handlers[REQUEST_ID.zcExecute] = this.#handler(atOnce, refuseZeroCopy);
    handlers[REQUEST_ID.partialMcast] = this.#handler(waitsForRing, (connection, request) =>
      this.#partialMcast(connection, request),
    );
    return handlers;
  }

  /** Wraps `handle` so that it gets the engine's state of the connection. */
  #handler(
    { flowControl }: Pick<RequestHandler, "flowControl">,
    handle: (connection: GroupConnection, request: ByteSpan) => RequestOutcome,
  ): RequestHandler {
    // Requests tend to come in runs from one connection, so caching the last one saves a lookup.
    let last: GroupConnection | null = null;
    return {
      flowControl,
      handle: (server: ServerConnection, request: ByteSpan) => {
        if (last?.server !== server) last = this.membership.connections.get(server.id) ?? null;
        return last === null ? "done" : handle(last, request);
      },
    };
  }

  #join(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const fields = tryDecode(joinRequest, request);
    if (fields === null) return answer(connection.server, RESPONSE_ID.join, nameError(joinRequest, request));
    const { name, pid, flags } = fields;
    const error = this.#joinError(connection, name, pid);
    if (error !== null) return answer(connection.server, RESPONSE_ID.join, error);
    const message = procChange.encode({ name, pid, reason: REASON.join });
    const { host, groups } = this.membership;
    const isQueued = host.multicast(RING_FN.procJoin, new ByteSpan(message));
    if (!isQueued) return "later";
    const wantsTotem = (flags & DELIVER_INITIAL_TOTEM_CONF) !== 0;
    this.membership.enter(connection, groups.obtain(name), pid, wantsTotem);
    return answer(connection.server, RESPONSE_ID.join, null);
  }

  #joinError(connection: GroupConnection, name: Uint8Array, pid: number): CsErrorName | null {
    const { host, groups, processes } = this.membership;
    const group = groups.findName(name);
    if (group !== null) {
      if (group.connections.has(pid)) return "CS_ERR_EXIST";
      if (processes.find(host.nodeId, pid, group) !== null) return "CS_ERR_TRY_AGAIN";
      if (this.departures.has(pid, group)) return "CS_ERR_TRY_AGAIN";
    }
    if (connection.state === "unjoined") return null;
    return connection.state === "leaveStarted" ? "CS_ERR_BUSY" : "CS_ERR_EXIST";
  }

  #leave(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const fields = tryDecode(leaveRequest, request);
    if (fields === null)
      return answer(connection.server, RESPONSE_ID.leave, nameError(leaveRequest, request));
    const error = this.#leaveError(connection, fields.name);
    if (error !== null) return answer(connection.server, RESPONSE_ID.leave, error);
    const { host, behaviour } = this.membership;
    const pid = behaviour.leaveOnlyJoinedGroup ? connection.pid : fields.pid;
    const message = procChange.encode({ name: fields.name, pid, reason: REASON.leave });
    const isQueued = host.multicast(RING_FN.procLeave, new ByteSpan(message));
    if (!isQueued) return "later";
    connection.state = "leaveStarted";
    return answer(connection.server, RESPONSE_ID.leave, null);
  }

  #leaveError(connection: GroupConnection, name: Uint8Array): CsErrorName | null {
    if (connection.state === "joinStarted") return "CS_ERR_BUSY";
    if (connection.state !== "joinCompleted" || connection.group === null) return "CS_ERR_NOT_EXIST";
    if (!this.membership.behaviour.leaveOnlyJoinedGroup) return null;
    return compareNames(connection.group.name, name) === 0 ? null : "CS_ERR_NOT_EXIST";
  }

  #partialMcast(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const error = this.multicast.partialRequest(connection, request);
    return error === "later" ? "later" : answer(connection.server, RESPONSE_ID.partialSend, error);
  }

  #membershipGet(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const fields = tryDecode(membershipGetRequest, request);
    const error = fields === null ? nameError(membershipGetRequest, request) : null;
    const response = reserveResponse(
      connection.server,
      RESPONSE_ID.membershipGet,
      error,
      MEMBERSHIP_GET_RESPONSE_BYTES,
    );
    const group = fields === null ? null : this.membership.groups.findName(fields.name);
    const members = group?.processes ?? [];
    writeMembership(
      response.subarray(),
      members.map(({ nodeId, pid }) => ({ nodeId, pid, reason: REASON.undefined })),
    );
    return "done";
  }

  #localGet(connection: GroupConnection): RequestOutcome {
    const { nodeId } = this.membership.host;
    return answerWith(connection.server, RESPONSE_ID.localGet, localGetResponse, { nodeId });
  }

  #iterationInitialize(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const opened = this.#openIteration(connection, request);
    const id = RESPONSE_ID.iterationInitialize;
    if (typeof opened === "string")
      return answerWith(connection.server, id, iterationInitializeResponse, { handle: NO_HANDLE }, opened);
    return answerWith(connection.server, id, iterationInitializeResponse, { handle: opened }, null);
  }

  /** Returns the handle of the new iteration, or the reason why there is none. */
  #openIteration(connection: GroupConnection, request: ByteSpan): bigint | CsErrorName {
    const entries = this.#entriesToIterate(request);
    if (entries === null) return "CS_ERR_INVALID_PARAM";
    connection.iterations ??= new Iterations();
    return connection.iterations.open(entries, this.membership.host.random()) ?? "CS_ERR_NO_RESOURCES";
  }

  /** Returns the entries that an iteration_initialize request asks for, or null if it is malformed. */
  #entriesToIterate(request: ByteSpan): readonly IterationEntry[] | null {
    const type = tryDecode(iterationInitializeRequest, request)?.type;
    if (type === ITERATION_TYPE.nameOnly) return this.#snapshots.of("names");
    if (type === ITERATION_TYPE.all) return this.#snapshots.of("all");
    if (type !== ITERATION_TYPE.oneGroup) return null;
    const fields = tryDecode(namedIterationInitializeRequest, request);
    if (fields === null) return null;
    const group = this.membership.groups.findName(fields.name);
    return group === null ? [] : this.#snapshots.of(group);
  }

  #iterationNext(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const fields = tryDecode(iterationRequest, request);
    const { iterations } = connection;
    const next = fields === null || iterations === null ? "unknown" : iterations.next(fields.handle);
    const id = RESPONSE_ID.iterationNext;
    if (typeof next !== "string") return answerWith(connection.server, id, iterationNextResponse, next);
    const error = next === "end" ? "CS_ERR_NO_SECTIONS" : "CS_ERR_LIBRARY";
    return answer(connection.server, id, error, iterationNextResponse.size);
  }

  #iterationFinalize(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const fields = tryDecode(iterationRequest, request);
    const { iterations } = connection;
    if (fields === null || iterations === null)
      return answer(connection.server, RESPONSE_ID.iterationFinalize, "CS_ERR_LIBRARY");
    const closed = iterations.close(fields.handle);
    return answer(connection.server, RESPONSE_ID.iterationFinalize, closed ? null : "CS_ERR_LIBRARY");
  }

  /** Refuses the buffer, and removes the file that libcpg has already created for it. */
  #zeroCopyAlloc(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const path = tryDecode(zeroCopyAllocRequest, request)?.path;
    const { credentials } = connection.server;
    if (path !== undefined && credentials !== null) {
      const [upToNul = ""] = String.fromCharCode(...path).split("\0", 1);
      this.removeBuffer?.(upToNul, credentials);
    }
    return refuseZeroCopy(connection);
  }

  /** Stops the connection's events. Its leave is sent when it closes. */
  #finalize(connection: GroupConnection): RequestOutcome {
    this.membership.finalize(connection);
    return answer(connection.server, RESPONSE_ID.finalize, null);
  }
}

/**
 * Refuses zero copy, as newer C versions do, because it exposes the daemon's memory addresses to clients (spec
 * services-cpg-sam 5.4).
 */
function refuseZeroCopy(connection: GroupConnection): RequestOutcome {
  return answer(connection.server, RESPONSE_ID.zeroCopy, "CS_ERR_NOT_SUPPORTED");
}
