import * as cfg from "@corosync/cfg/internal";
import * as cmap from "@corosync/cmap/internal";
import { ByteSpan } from "@corosync/codec";
import * as cpg from "@corosync/cpg/internal";
import { responseHeader } from "@corosync/engine";
import * as quorum from "@corosync/quorum/internal";
import { MAX_LINKS } from "@corosync/support/defaults";
import * as votequorum from "@corosync/votequorum/internal";
import { lockProtocol } from "../internals.ts";
import { CheckFailure, check } from "../target.ts";

type Read = (message: Uint8Array) => unknown;

/** The response that a request must get. */
export interface ExpectedResponse {
  readonly id: number;
  readonly maxBytes: number;
  /** Decodes a successful response, if it has more than a header. */
  readonly read?: Read;
}

/** The messages of a service, as the project's own clients and nodes read them. */
export interface ServiceProtocol {
  /** The responses by request id; null for requests that get none. */
  readonly responses: readonly (ExpectedResponse | null)[];
  /** Messages on the ring, by function. */
  readonly messages: readonly Read[];
  /** @throws CodecError when it is malformed */
  readEvent(id: number, event: Uint8Array): void;
}

const BARE_BYTES = responseHeader.size;

function bare(id: number): ExpectedResponse {
  return { id, maxBytes: BARE_BYTES };
}

function fixed(
  id: number,
  layout: { readonly size: number; decode(bytes: Uint8Array): unknown },
): ExpectedResponse {
  return { id, maxBytes: layout.size, read: (message) => layout.decode(message) };
}

function eventReader(readers: Readonly<Record<number, Read>>): (id: number, event: Uint8Array) => void {
  return (id, event) => {
    const read = readers[id];
    if (read === undefined) throw new CheckFailure(`sends the unknown event ${id}`);
    read(event);
  };
}

function cmapProtocol(): ServiceProtocol {
  const { RESPONSE_ID: id, EVENT_ID, getResponse, handleResponse, iterNextResponse } = cmap.protocol;
  return {
    responses: [
      bare(id.set),
      bare(id.delete),
      { id: id.get, maxBytes: getResponse.size + 65_536, read: (message) => getResponse.decode(message) },
      bare(id.adjust),
      fixed(id.iterInit, handleResponse),
      fixed(id.iterNext, iterNextResponse),
      bare(id.iterFinalize),
      fixed(id.trackAdd, handleResponse),
      fixed(id.trackDelete, cmap.protocol.trackDeleteResponse),
      bare(id.setCurrentMap),
      {
        id: id.serviceStatus,
        maxBytes: 1024 * 1024,
        read: (message) => JSON.parse(new TextDecoder().decode(message.subarray(responseHeader.size))),
      },
    ],
    messages: [cmap.protocol.decodeMapMessage],
    readEvent: eventReader({ [EVENT_ID.notify]: cmap.protocol.decodeNotification }),
  };
}

function cfgProtocol(): ServiceProtocol {
  const { RESPONSE_ID: id, EVENT_ID, testShutdownEvent } = cfg.protocol;
  const { decodeRingStatus, decodeNodeAddresses, decodeNodeStatus, nodeAddressesLength } = cfg.protocol;
  const { RING_STATUS_RESPONSE_BYTES, NODE_STATUS_RESPONSE_BYTES } = cfg.protocol;
  return {
    responses: [
      { id: id.ringStatus, maxBytes: RING_STATUS_RESPONSE_BYTES, read: decodeRingStatus },
      bare(id.ringReenable),
      bare(id.killNode),
      bare(id.tryShutdown),
      bare(id.replyToShutdown),
      { id: id.nodeAddresses, maxBytes: nodeAddressesLength(MAX_LINKS), read: decodeNodeAddresses },
      fixed(id.localGet, cfg.protocol.localGetResponse),
      bare(id.reloadConfig),
      bare(id.reopenLogFiles),
      { id: id.nodeStatus, maxBytes: NODE_STATUS_RESPONSE_BYTES, read: decodeNodeStatus },
      bare(id.trackStart),
      bare(id.trackStop),
    ],
    messages: [
      () => undefined,
      (message) => cfg.protocol.killNodeMessage.decode(message),
      () => undefined,
      (message) => cfg.protocol.reloadConfigMessage.decode(message),
      (message) => cfg.protocol.cryptoReconfigMessage.decode(message),
    ],
    readEvent: eventReader({ [EVENT_ID.testShutdown]: (event) => testShutdownEvent.decode(event) }),
  };
}

/** Returns a check that the data after a header has the length that the header states. */
function withData<T>(
  layout: { readonly size: number; decode(bytes: Uint8Array): T },
  lengthOf: (header: T) => number,
): Read {
  return (message) => {
    const bytes = lengthOf(layout.decode(message));
    check(layout.size + bytes === message.length, `${bytes} bytes of data in a message of ${message.length}`);
  };
}

/** Checks that a group change gives only the reasons that C nodes use for joins and leaves. */
function readConfchg(event: Uint8Array): void {
  const { REASON, decodeConfchg } = cpg.protocol;
  const { joined, left } = decodeConfchg(event);
  const joins: number[] = [REASON.join, REASON.nodeUp];
  const leaves: number[] = [REASON.leave, REASON.nodeDown, REASON.procDown];
  for (const { reason } of joined) check(joins.includes(reason), `names ${reason} as the reason of a join`);
  for (const { reason } of left) check(leaves.includes(reason), `names ${reason} as the reason of a leave`);
}

function readFragment(event: Uint8Array): void {
  const { type, messageLength, fragmentLength } = cpg.protocol.partialDeliverHeader.decode(event);
  check(type >= 1 && type <= 3, `delivers a fragment of type ${type}`);
  const held = event.length - cpg.protocol.partialDeliverHeader.size;
  check(fragmentLength <= messageLength, `delivers ${fragmentLength} bytes of ${messageLength}`);
  check(fragmentLength === held, `delivers ${held} bytes as ${fragmentLength}`);
}

function cpgProtocol(): ServiceProtocol {
  const { RESPONSE_ID: id, EVENT_ID, MEMBERSHIP_GET_RESPONSE_BYTES, ...layouts } = cpg.protocol;
  const zeroCopy = bare(id.zeroCopy);
  return {
    responses: [
      bare(id.join),
      bare(id.leave),
      null,
      { id: id.membershipGet, maxBytes: MEMBERSHIP_GET_RESPONSE_BYTES, read: layouts.decodeMembership },
      fixed(id.localGet, layouts.localGetResponse),
      fixed(id.iterationInitialize, layouts.iterationInitializeResponse),
      fixed(id.iterationNext, layouts.iterationNextResponse),
      bare(id.iterationFinalize),
      bare(id.finalize),
      ...[zeroCopy, zeroCopy, zeroCopy],
      bare(id.partialSend),
    ],
    messages: [
      (message) => layouts.procChange.decode(message),
      (message) => layouts.procChange.decode(message),
      (message) => check(layouts.joinlistLength(new ByteSpan(message)) > 0, "sends an empty joinlist"),
      withData(layouts.mcastHeader, (header) => header.messageLength),
      () => check(false, "sends a downlist in the old format"),
      (message) => layouts.decodeDownlist(new ByteSpan(message)),
      withData(layouts.partialMcastHeader, (header) => header.fragmentLength),
    ],
    readEvent: eventReader({
      [EVENT_ID.confchg]: readConfchg,
      [EVENT_ID.totemConfchg]: layouts.decodeTotemConfchg,
      [EVENT_ID.deliver]: withData(layouts.deliverHeader, (header) => header.messageLength),
      [EVENT_ID.partialDeliver]: readFragment,
    }),
  };
}

function quorumProtocol(): ServiceProtocol {
  const { RESPONSE_ID: id, EVENT_ID, getQuorateResponse, getTypeResponse } = quorum.protocol;
  return {
    responses: [
      fixed(id.getQuorate, getQuorateResponse),
      bare(id.trackStart),
      bare(id.trackStop),
      fixed(id.getType, getTypeResponse),
      fixed(id.modelGetType, getTypeResponse),
    ],
    messages: [],
    readEvent: eventReader({
      [EVENT_ID.notification]: quorum.protocol.decodeModelZero,
      [EVENT_ID.quorum]: quorum.protocol.decodeModelOne,
      [EVENT_ID.nodeList]: quorum.protocol.decodeNodeList,
    }),
  };
}

function votequorumProtocol(): ServiceProtocol {
  const { RESPONSE_ID: id, EVENT_ID, getInfoResponse, ...layouts } = votequorum.protocol;
  const { nodeInfo, reconfigure, deviceRegistration, deviceReconfigure } = layouts;
  const messages = [
    nodeInfo,
    reconfigure,
    deviceRegistration,
    deviceReconfigure,
    layouts.extraInformationMessage,
  ];
  return {
    responses: [
      fixed(id.getInfo, getInfoResponse),
      ...new Array<ExpectedResponse>(10).fill(bare(id.status)),
      {
        id: id.extraInformation,
        maxBytes: 32 + layouts.EXTRA_INFORMATION_MAX_BYTES,
        read: layouts.extraInformationResponse.decode,
      },
    ],
    messages: messages.map((layout) => (message: Uint8Array) => layout.decode(message)),
    readEvent: eventReader({
      [EVENT_ID.quorum]: layouts.decodeQuorumEvent,
      [EVENT_ID.expectedVotes]: layouts.decodeExpectedVotesEvent,
      [EVENT_ID.nodeList]: layouts.decodeNodeListEvent,
      [EVENT_ID.extraInformation]: layouts.extraInformationEvent.decode,
    }),
  };
}

function lockServiceProtocol(): ServiceProtocol {
  const { EVENT, MESSAGE, REFUSAL, REQUEST, STATUS_ANSWER } = lockProtocol;
  return {
    responses: [
      bare(REQUEST.acquire.id),
      bare(REQUEST.release.id),
      { id: STATUS_ANSWER.id, maxBytes: 16_384, read: REFUSAL.statusAnswer.decode },
      bare(REQUEST.renew.id),
    ],
    messages: Object.values(MESSAGE).map(({ decode }) => decode),
    readEvent: eventReader(
      Object.fromEntries([...Object.values(EVENT), REFUSAL.event].map(({ id, decode }) => [id, decode])),
    ),
  };
}

/** The load test service has no clients. */
const ploadProtocol: ServiceProtocol = { responses: [], messages: [], readEvent: eventReader({}) };
const PLOAD_SERVICE_ID = 4;
const LOCK_SERVICE_ID = 16;

/** The protocols by service id. */
export const SERVICE_PROTOCOLS: ReadonlyMap<number, ServiceProtocol> = new Map([
  [cmap.protocol.CMAP_SERVICE_ID, cmapProtocol()],
  [cfg.protocol.CFG_SERVICE_ID, cfgProtocol()],
  [cpg.protocol.CPG_SERVICE_ID, cpgProtocol()],
  [quorum.protocol.QUORUM_SERVICE_ID, quorumProtocol()],
  [PLOAD_SERVICE_ID, ploadProtocol],
  [votequorum.protocol.VOTEQUORUM_SERVICE_ID, votequorumProtocol()],
  [LOCK_SERVICE_ID, lockServiceProtocol()],
]);
