import { encodeRequest, requestHeader, responseHeader } from "@corosync/engine";
import { encodeBareRequest, requireOk } from "@corosync/engine/internal";
import { describe, expect, it } from "vitest";
import * as protocol from "../src/protocol/index.ts";
import { bytesOf, hexOf, ipcMessages, type RecordedMessage, ringMessages } from "./recorded-messages.ts";

const { RING_FN } = protocol;
const text = (value: string) => new TextEncoder().encode(value);

/** For each recorded request, a function that decodes it and encodes it again. */
const REQUESTS: Record<string, (bytes: Uint8Array) => Uint8Array> = {
  ringstatusget: () => encodeBareRequest(protocol.REQUEST_ID.ringStatus),
  local_get: () => encodeBareRequest(protocol.REQUEST_ID.localGet),
  reload_config: () => encodeBareRequest(protocol.REQUEST_ID.reloadConfig),
  reopen_log_files: () => encodeBareRequest(protocol.REQUEST_ID.reopenLogFiles),
  trackstop: () => encodeBareRequest(protocol.REQUEST_ID.trackStop),
  trackstart: again(protocol.REQUEST_ID.trackStart, protocol.trackStartRequest),
  nodestatusget: again(protocol.REQUEST_ID.nodeStatus, protocol.nodeStatusRequest),
  get_node_addrs: again(protocol.REQUEST_ID.nodeAddresses, protocol.nodeAddressesRequest),
  tryshutdown: again(protocol.REQUEST_ID.tryShutdown, protocol.tryShutdownRequest),
  replytoshutdown: again(protocol.REQUEST_ID.replyToShutdown, protocol.replyToShutdownRequest),
  killnode: again(protocol.REQUEST_ID.killNode, protocol.killNodeRequest),
};

function again<T>(id: number, layout: Parameters<typeof encodeRequest<T>>[1]) {
  return (bytes: Uint8Array) => encodeRequest(id, layout, layout.decode(bytes));
}

const RESPONSE_IDS: Record<string, number> = {
  generic_error: 0,
  ringstatusget: protocol.RESPONSE_ID.ringStatus,
  local_get: protocol.RESPONSE_ID.localGet,
  reload_config: protocol.RESPONSE_ID.reloadConfig,
  reopen_log_files: protocol.RESPONSE_ID.reopenLogFiles,
  trackstart: protocol.RESPONSE_ID.trackStart,
  trackstop: protocol.RESPONSE_ID.trackStop,
  nodestatusget_v1: protocol.RESPONSE_ID.nodeStatus,
  get_node_addrs: protocol.RESPONSE_ID.nodeAddresses,
  tryshutdown: protocol.RESPONSE_ID.tryShutdown,
  replytoshutdown: protocol.RESPONSE_ID.replyToShutdown,
  killnode: protocol.RESPONSE_ID.killNode,
};

const ipc = ipcMessages();
const title = ({ set, message }: RecordedMessage, i: number) => `${i}: ${set} ${message}`;
const of = (dir: RecordedMessage["dir"]) =>
  ipc.flatMap((message, i) => (message.dir === dir ? [[title(message, i), message] as const] : []));

describe("requests of C's library", () => {
  it.each(of("request"))("%s", (_title, recorded) => {
    const { raw, canonical } = bytesOf(recorded);
    expect(requestHeader.decode(raw)).toEqual({ id: recorded.decoded["id"], size: raw.length });
    expect(hexOf(REQUESTS[recorded.message]!(raw))).toBe(canonical);
  });

  it("have the fields that were recorded", () => {
    const kill = ipc.find(({ dir, message }) => dir === "request" && message === "killnode")!;
    expect(protocol.killNodeRequest.decode(bytesOf(kill).raw)).toEqual({
      nodeId: 9,
      reason: text("some-reason"),
    });
    const flags = of("request").flatMap(([, recorded]) =>
      recorded.message === "tryshutdown"
        ? [protocol.tryShutdownRequest.decode(bytesOf(recorded).raw).flags]
        : [],
    );
    expect(flags).toEqual([0, 0, 0, 0, 1, 2]);
  });
});

describe("responses of the C daemon", () => {
  it.each(of("response"))("%s", (_title, recorded) => {
    const { raw, canonical } = bytesOf(recorded);
    const { message, decoded } = recorded;
    const header = responseHeader.decode(raw);
    expect(header).toEqual({ id: RESPONSE_IDS[message], size: raw.length, error: decoded.error });
    if (decoded.error !== 1) {
      expect(() => requireOk(raw, "it")).toThrow(expect.objectContaining({ number: decoded.error }));
      return;
    }
    const encoded = new Uint8Array(raw.length).fill(0xee);
    writeAgain(message, raw, encoded);
    responseHeader.encodeInto(header, encoded);
    expect(hexOf(encoded)).toBe(canonical);
  });

  it("have the fields that were recorded", () => {
    const raw = (name: string) =>
      bytesOf(of("response").find(([, { message, decoded }]) => message === name && decoded.error === 1)![1])
        .raw;
    expect(protocol.decodeRingStatus(raw("ringstatusget"))).toEqual([{ name: "0 10.65.0.1", status: "OK" }]);
    expect(protocol.localGetResponse.decode(raw("local_get"))).toEqual({ nodeId: 1 });
    expect(protocol.decodeNodeAddresses(raw("get_node_addrs"))).toEqual({
      family: "ipv4",
      addresses: [Uint8Array.of(10, 65, 0, 1)],
    });
    const { links, ...node } = protocol.decodeNodeStatus(raw("nodestatusget_v1"));
    expect(node).toEqual({
      nodeId: 2,
      reachable: true,
      remote: false,
      external: false,
      onwire: { minimum: 0, maximum: 0, current: 0 },
    });
    expect(links).toHaveLength(8);
    expect(links[0]).toEqual({
      enabled: true,
      connected: true,
      dynamicallyConnected: false,
      mtuBytes: 1410,
      source: "10.65.0.2",
      destination: "",
    });
    expect(links[1]!.enabled).toBe(false);
  });
});

/** Decodes a response and encodes it again, without the header. */
function writeAgain(message: string, raw: Uint8Array, encoded: Uint8Array): void {
  encoded.fill(0, 0, 24);
  if (message === "ringstatusget") protocol.writeRingStatus(encoded, protocol.decodeRingStatus(raw));
  else if (message === "nodestatusget_v1") protocol.writeNodeStatus(encoded, protocol.decodeNodeStatus(raw));
  else if (message === "get_node_addrs")
    protocol.writeNodeAddresses(encoded, protocol.decodeNodeAddresses(raw));
  else if (message === "local_get")
    protocol.localGetResponse.encodeInto(protocol.localGetResponse.decode(raw), encoded);
  else expect(raw).toHaveLength(24);
}

describe("events of the C daemon", () => {
  it.each(of("event"))("%s", (_title, recorded) => {
    const { raw, canonical } = bytesOf(recorded);
    const fields = protocol.testShutdownEvent.decode(raw);
    expect(fields).toEqual({ flags: recorded.decoded["flags"] });
    const encoded = protocol.testShutdownEvent.encode(fields);
    responseHeader.encodeInto({ id: protocol.EVENT_ID.testShutdown, size: 32, error: 1 }, encoded);
    expect(hexOf(encoded)).toBe(canonical);
  });
});

const RING: Record<string, (raw: Uint8Array) => [fn: number, encoded: Uint8Array]> = {
  "cfg.killnode": (raw) => [RING_FN.killNode, encodeAgain(protocol.killNodeMessage, raw)],
  "cfg.reload_config": (raw) => [RING_FN.reloadConfig, encodeAgain(protocol.reloadConfigMessage, raw)],
  "cfg.crypto_reconfig": (raw) => [RING_FN.cryptoReconfig, encodeAgain(protocol.cryptoReconfigMessage, raw)],
  "cfg.shutdown": () => [RING_FN.shutdown, new Uint8Array(protocol.SHUTDOWN_MESSAGE_BYTES)],
};

describe("messages on C's ring", () => {
  it.each(ringMessages().map((recorded, i) => [`${i}: ${recorded.message}`, recorded] as const))(
    "%s",
    (_title, recorded) => {
      const { raw, canonical } = bytesOf(recorded);
      const [fn, encoded] = RING[recorded.message]!(raw);
      requestHeader.encodeInto({ id: (protocol.CFG_SERVICE_ID << 16) | fn, size: raw.length }, encoded);
      expect(hexOf(encoded)).toBe(canonical);
    },
  );

  it("have the fields that were recorded", () => {
    const [reload, , kill, , crypto] = ringMessages().map((recorded) => bytesOf(recorded).raw);
    expect(protocol.reloadConfigMessage.decode(reload!)).toEqual({
      source: { nodeId: 2, connection: 94077316996624n },
    });
    expect(protocol.killNodeMessage.decode(kill!)).toEqual({ nodeId: 2, reason: text("reason-text") });
    expect(protocol.cryptoReconfigMessage.decode(crypto!).phase).toBe(protocol.CRYPTO_PHASE.activate);
  });
});

function encodeAgain<T>(
  layout: { decode(bytes: Uint8Array): T; encode(value: T): Uint8Array },
  raw: Uint8Array,
): Uint8Array {
  return layout.encode(layout.decode(raw));
}
