import { abortable, ask, CsError, decodeResponse, encodeRequest } from "@corosync/engine";
import { encodeBareRequest, requireOk, withAdvice } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { abortableOpening, checkArgument, exactUtf8, overLimit, STRING_OR_BYTES } from "@corosync/support";
import { CPG_NAME_MAX_BYTES } from "../protocol/cpg-name.ts";
import { ITERATION_TYPE, REQUEST_ID } from "../protocol/message-ids.ts";
import {
  iterationRequest,
  MAX_ITERATIONS,
  membershipGetRequest,
  namedIterationInitializeRequest,
} from "../protocol/requests.ts";
import {
  decodeMembership,
  iterationInitializeResponse,
  iterationNextResponse,
  localGetResponse,
  MEMBERSHIP_GET_MAX_ENTRIES,
} from "../protocol/responses.ts";
import type { CpgMember } from "./cpg-event.ts";

/** A group's name, at most 128 bytes long. A string is encoded as UTF-8, and must have no lone surrogate. */
export type GroupName = string | Uint8Array;

/** @throws CsError CS_ERR_NAME_TOO_LONG; TypeError for a lone surrogate */
export function groupNameBytes(name: GroupName, operation: string): Uint8Array {
  checkArgument("the group name", name, STRING_OR_BYTES);
  const bytes = typeof name === "string" ? exactUtf8("the group name", name) : name;
  if (bytes.length > CPG_NAME_MAX_BYTES)
    throw new CsError("CS_ERR_NAME_TOO_LONG", operation, {
      advice: `${overLimit("The group name", bytes.length, CPG_NAME_MAX_BYTES)}.`,
    });
  return bytes;
}

/** The node id of the executive. */
export async function readLocalNodeId(connection: ClientConnection, signal?: AbortSignal): Promise<number> {
  const response = await abortable(connection.request(encodeBareRequest(REQUEST_ID.localGet)), signal);
  return decodeResponse(response, localGetResponse, "cpg local_get").nodeId;
}

/** Lists the members of any group, sorted by node id and pid. With 384 or more, it takes one request per member. */
export async function readMembership(
  connection: ClientConnection,
  name: GroupName,
  signal?: AbortSignal,
): Promise<CpgMember[]> {
  const fields = { name: groupNameBytes(name, "cpg membership_get") };
  const request = encodeRequest(REQUEST_ID.membershipGet, membershipGetRequest, fields);
  const response = await abortable(connection.request(request), signal);
  requireOk(response, "cpg membership_get");
  const members = decodeMembership(response).map(({ nodeId, pid }) => ({ nodeId, pid }));
  // A full response may have been silently truncated. An iteration has no such limit.
  return members.length < MEMBERSHIP_GET_MAX_ENTRIES ? members : iterateMembers(connection, name, signal);
}

async function iterateMembers(
  connection: ClientConnection,
  group: GroupName,
  signal: AbortSignal | undefined,
): Promise<CpgMember[]> {
  const options = signal === undefined ? { group } : { group, signal };
  const members: CpgMember[] = [];
  for await (const { nodeId, pid } of iterateGroups(connection, options)) members.push({ nodeId, pid });
  return members.sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid);
}

/**
 * An entry in the list of the cluster's process groups: the name of a group, and one of its members. With the option
 * `namesOnly`, `nodeId` and `pid` are 0.
 */
export interface GroupEntry extends CpgMember {
  readonly name: Uint8Array;
}

/** Which groups are listed. */
export interface GroupIterationOptions {
  /** Lists only the processes of this group. */
  readonly group?: GroupName;
  /** Lists each group once, without its processes. Ignored when `group` is set. */
  readonly namesOnly?: boolean;
  readonly signal?: AbortSignal;
}

function iterationType({ group, namesOnly }: GroupIterationOptions): number {
  if (group !== undefined) return ITERATION_TYPE.oneGroup;
  return namesOnly === true ? ITERATION_TYPE.nameOnly : ITERATION_TYPE.all;
}

/** Yields the cluster's groups and processes in C's order, from a snapshot taken at the first step. */
export async function* iterateGroups(
  connection: ClientConnection,
  options: GroupIterationOptions = {},
): AsyncGenerator<GroupEntry, void, undefined> {
  const { group, signal } = options;
  const type = iterationType(options);
  const name = groupNameBytes(group ?? "", "cpg iteration_initialize");
  const opening = encodeRequest(REQUEST_ID.iterationInitialize, namedIterationInitializeRequest, {
    name,
    type,
  });
  const opened = ask(connection, opening, "cpg iteration_initialize").catch(
    withAdvice("cpg iteration_initialize", {
      CS_ERR_NO_RESOURCES: `This client is at its limit of ${MAX_ITERATIONS} open iterations over groups. Finish an iteration before you begin another.`,
    }),
  );
  const close = ({ handle }: { handle: bigint }) =>
    connection.request(encodeRequest(REQUEST_ID.iterationFinalize, iterationRequest, { handle }));
  const iteration = await abortableOpening(
    opened.then((response) => iterationInitializeResponse.decode(response)),
    signal,
    close,
  );
  const next = encodeRequest(REQUEST_ID.iterationNext, iterationRequest, iteration);
  try {
    for (;;) {
      const response = await abortable(connection.request(next), signal);
      yield decodeResponse(response, iterationNextResponse, "cpg iteration_next");
    }
  } catch (error) {
    // The executive reports the end of the iteration as this error.
    if (!(error instanceof CsError && error.code === "CS_ERR_NO_SECTIONS")) throw error;
  } finally {
    // A connection that broke has closed the iteration already.
    await abortable(close(iteration), signal).catch(() => undefined);
  }
}
