import { protocol } from "@corosync/cpg/internal";
import { encodeRequest, messageId, requestHeader } from "@corosync/engine";
import { capturedCpgMessages, type RingMessage, recordedRequests } from "./recorded-messages.ts";

const { CPG_SERVICE_ID, PARTIAL_TYPE, REQUEST_ID, RING_FN } = protocol;
/** The group of the captured messages. */
const GROUP = Uint8Array.of(0x67);

/** Points a recorded request at a connection's first iteration, which has the handle 0 on these nodes. */
function ofFirstIteration(request: Uint8Array): Uint8Array {
  const { id } = requestHeader.decode(request);
  if (id === REQUEST_ID.iterationNext || id === REQUEST_ID.iterationFinalize)
    request.fill(0, requestHeader.size);
  return request;
}

/** Two clients join a group and send a message in three fragments each: one request of each in turn. */
function longMessages(): Uint8Array[] {
  const joins = [1, 2].map((pid) =>
    encodeRequest(REQUEST_ID.join, protocol.joinRequest, { name: GROUP, pid, flags: 1 }),
  );
  const fragments = Object.values(PARTIAL_TYPE).flatMap((type) => {
    const fields = { guarantee: 2, messageLength: 6, type };
    const fragment = protocol.encodePartialMcastRequest(fields, Uint8Array.of(1, 2));
    return [fragment, fragment];
  });
  return [...joins, ...fragments];
}

/** An empty fragment from node 2. It is built here because the captures hold only the headers of fragments. */
function ringFragment(): RingMessage {
  const lengths = { messageLength: 0, fragmentLength: 0 };
  const fields = { name: GROUP, ...lengths, pid: 1, type: PARTIAL_TYPE.first, sourceNodeId: 2 };
  const bytes = protocol.partialMcastHeader.encode(fields);
  const id = messageId(CPG_SERVICE_ID, RING_FN.partialMcast);
  requestHeader.encodeInto({ id, size: bytes.length }, bytes);
  return { sender: 2, bytes };
}

/** Sessions of clients of CPG. */
export const cpgRequests: readonly (readonly Uint8Array[])[] = [
  longMessages(),
  ...recordedRequests("cpg").map((session) => session.map(ofFirstIteration)),
];

/** CPG's messages on the ring. */
export const cpgRingMessages: readonly RingMessage[] = [
  ...["exec-cpg-messages", "sync-node-death"].flatMap(capturedCpgMessages),
  ringFragment(),
];
