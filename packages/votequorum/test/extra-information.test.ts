import { encodeRequest, responseHeader } from "@corosync/engine";
import { answer } from "@corosync/engine/internal";
import { TestConnector } from "@corosync/engine/testing";
import { Votequorum, type VotequorumEngineOptions } from "@corosync/votequorum";
import { protocol } from "@corosync/votequorum/internal";
import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import type { VoteClient, VoteNode } from "./vote-node.ts";

const { EVENT_ID, INFO_FLAG, REQUEST_ID, RING_FN, TRACK } = protocol;
const [OK, INVALID_PARAM, ACCESS, NOT_EXIST] = [1, 7, 11, 12];
const CONTEXT = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8);

/** Three nodes, of which 1 and 2 form a ring. Node 1 has registered its device. */
function started(options: VotequorumEngineOptions = {}) {
  const cluster = new VoteCluster(3, { "device.model": "net", "device.votes": 1 }, () => options);
  cluster.boot(1, 2, 3);
  cluster.form([1, 2]);
  const [one, two, three] = [1, 2, 3].map((id) => cluster.nodes.get(id)!) as [VoteNode, VoteNode, VoteNode];
  const device = one.client();
  device.request(encodeRequest(REQUEST_ID.deviceRegister, protocol.deviceNameRequest, { name: "QD" }));
  cluster.settle();
  return { cluster, one, two, three, device };
}

function setRequest(information: Uint8Array): Uint8Array {
  const request = protocol.setExtraInformationRequest.encode({ information });
  request[0] = REQUEST_ID.setExtraInformation;
  return request;
}

const getRequest = (nodeId: number) =>
  encodeRequest(REQUEST_ID.getExtraInformation, protocol.getExtraInformationRequest, { nodeId });
const set = (client: VoteClient, text: string) => client.request(setRequest(Buffer.from(text)));
const unregister = (client: VoteClient) =>
  client.request(encodeRequest(REQUEST_ID.deviceUnregister, protocol.deviceNameRequest, { name: "QD" }));

/** What `node` knows about node 1. The flag of getinfo must agree. */
function known(node: VoteNode): string {
  const client = node.client();
  const { information } = protocol.extraInformationResponse.decode(client.responseTo(getRequest(1)));
  expect((client.info(1).flags & INFO_FLAG.deviceHasExtraInformation) !== 0).toBe(information.length > 0);
  return Buffer.from(information).toString();
}

function track(client: VoteClient, flags: number = TRACK.changes): VoteClient {
  client.request(
    encodeRequest(REQUEST_ID.trackStart, protocol.trackStartRequest, { context: CONTEXT, flags }),
  );
  return client;
}

/** A client that has shown by a request that it knows the event. */
function newClient(node: VoteNode): VoteClient {
  const client = node.client();
  client.ask(getRequest(0));
  return client;
}

const processClient = (node: VoteNode, pid: number) =>
  Object.assign(node.client(), { credentials: { pid, uid: 0, gid: 0 } });

const reported = (client: VoteClient) =>
  client
    .takeEvents()
    .filter((event) => responseHeader.decode(event).id === EVENT_ID.extraInformation)
    .map((event) => protocol.extraInformationEvent.decode(event))
    .map(({ nodeId, information }) => `${nodeId}=${Buffer.from(information)}`);

const hex = (text: string) => text.replaceAll(" ", "");

describe("a quorum device's extra information (spec services-quorum-cmap-cfg 3.15)", () => {
  it("has the layouts of Corosync 3.2.0", () => {
    const { cluster, one, two, device } = started();
    const tracker = track(newClient(two));
    tracker.takeEvents();
    const request = hex("0a00000000000000 1b00000000000000 03000000 616200 00000000");
    expect(device.request(Uint8Array.fromHex(request))).toBe(OK);
    expect(one.sent.map(({ fn, bytes }) => [fn, bytes.subarray(16).toHex()])).toEqual([
      [4, hex("01000000 03000000 616200")],
    ]);
    cluster.settle();
    expect(two.client().responseTo(getRequest(1)).toHex()).toBe(
      hex("0600000000000000 2300000000000000 0100000000000000 03000000 616200 00000000"),
    );
    expect(tracker.takeEvents().map((event) => event.toHex())).toEqual([
      hex(
        "0700000000000000 3300000000000000 0100000000000000 0102030405060708 0100000000000000 0300000000000000 616200",
      ),
    ]);
    expect(two.client().info(1).flags & 1024).toBe(1024);
  });

  it("reaches every node unchanged, up to 4096 bytes", async () => {
    const { cluster, two, device } = started();
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 4096, size: "max" }), (information) => {
        expect(device.request(setRequest(information))).toBe(OK);
        cluster.settle();
        const response = two.client().responseTo(getRequest(1));
        expect(protocol.extraInformationResponse.decode(response).information.toHex()).toBe(
          information.toHex(),
        );
      }),
      { numRuns: 20, examples: [[new Uint8Array(4096)], [new Uint8Array(0)]] },
    );
  });

  it("reaches a node that joins later, and is withdrawn from one that was away", () => {
    const { cluster, two, three, device } = started();
    set(device, "a");
    cluster.settle();
    cluster.form([2]);
    cluster.form([1, 3]);
    expect([known(two), known(three)]).toEqual(["a", "a"]);
    set(device, "");
    cluster.settle();
    cluster.form([1, 2, 3]);
    expect([known(two), known(three)]).toEqual(["", ""]);
  });

  it("ends with the registration", () => {
    const { cluster, one, two, device } = started();
    const tracker = track(newClient(two));
    set(device, "a");
    cluster.settle();
    unregister(device);
    cluster.settle();
    expect([known(one), known(two), reported(tracker)]).toEqual(["", "", ["1=a", "1="]]);
  });

  it("causes no message while there is none, because nodes older than 3.2 log each", () => {
    const { cluster, one, device } = started();
    const tracker = track(newClient(one));
    cluster.form([1, 2, 3]);
    unregister(device);
    cluster.settle();
    expect(reported(tracker)).toEqual([]);
  });

  it("is sent again if an older message is delivered last", () => {
    const { cluster, one, two, device } = started();
    set(device, "old");
    set(device, "new");
    // The messages of a synchronization overtake those that were queued before it.
    one.sent.reverse();
    cluster.settle();
    expect([known(one), known(two)]).toEqual(["new", "new"]);
  });

  it("is refused without a registered device, beyond the limit, and for an unknown node", () => {
    const { two, device } = started();
    expect(set(two.client(), "a")).toBe(NOT_EXIST);
    expect(set(device, "a".repeat(4097))).toBe(INVALID_PARAM);
    expect(device.request(setRequest(new Uint8Array(100)).subarray(0, 119))).toBe(INVALID_PARAM);
    // libvotequorum copies as many bytes as the response names, even after an error.
    const response = two.client().responseTo(getRequest(77));
    expect([response[16], response.subarray(24).toHex()]).toEqual([NOT_EXIST, "00".repeat(8)]);
  });

  it("is refused while the configuration allows no device", () => {
    const { two } = started();
    two.map.setNumber("quorum.two_node", "u8", 1);
    expect([set(two.client(), "a"), two.client().request(getRequest(1))]).toEqual([ACCESS, ACCESS]);
  });

  it("belongs to its sender, and is ignored from a node that has not announced itself", () => {
    const { two } = started();
    const bytes = protocol.extraInformationMessage.encode({ nodeId: 2, information: Buffer.from("a") });
    two.deliver(1, { fn: RING_FN.extraInformation, bytes });
    two.deliver(9, { fn: RING_FN.extraInformation, bytes });
    expect([known(two), two.client().info(2).flags & 1024]).toEqual(["a", 0]);
    expect(two.log.at(-1)).toContain("from node 9: extra information that precedes");
  });
});

describe("the event about extra information (spec services-quorum-cmap-cfg 3.15)", () => {
  it("reports the current information at the start of tracking, unless only changes are wanted", () => {
    const { cluster, two, device } = started();
    set(device, "a");
    cluster.settle();
    const flags = [TRACK.current, TRACK.changes, TRACK.changesOnly];
    expect(flags.map((one) => reported(track(newClient(two), one)))).toEqual([["1=a"], ["1=a"], []]);
  });

  it("is not sent to a client about which nothing is known", () => {
    const { cluster, two, device } = started();
    const trackers = [track(two.client()), track(processClient(two, 7))];
    set(device, "a");
    cluster.settle();
    expect(trackers.map(reported)).toEqual([[], []]);
  });

  it("waits for one check of the client's library, and is sent only if that is new", async () => {
    const hasNewLibrary = vi.fn(async ({ pid }: { pid: number }) => pid !== 31);
    const { cluster, two, device } = started({ hasNewLibrary });
    const trackers = [31, 32, 33].map((pid) => track(processClient(two, pid)));
    expect(hasNewLibrary).not.toHaveBeenCalled();
    set(device, "a");
    set(device, "b");
    cluster.settle();
    trackers[2]!.close();
    await Promise.all(hasNewLibrary.mock.results.map(({ value }) => value));
    set(device, "c");
    cluster.settle();
    expect(trackers.map(reported)).toEqual([[], ["1=b", "1=c"], []]);
    expect(hasNewLibrary).toHaveBeenCalledTimes(3);
  });
});

describe("the client's calls about extra information", () => {
  it("set, read and track it", async () => {
    const { cluster, one } = started();
    const client = new Votequorum(new TestConnector(one.engine, () => cluster.settle()));
    await using changes = await client.trackExtraInformation();
    const information = Uint8Array.of(0, 255);
    await client.setExtraInformation(information);
    expect(await client.extraInformation(1)).toEqual(information);
    expect((await client.information()).device.hasExtraInformation).toBe(true);
    const { value } = await changes[Symbol.asyncIterator]().next();
    expect(value).toEqual({ type: "extraInformation", nodeId: 1, information });
    await expect(client.setExtraInformation(new Uint8Array(4097))).rejects.toThrow(
      "CS_ERR_INVALID_PARAM. The information may have 4096 bytes, but has 4097",
    );
    await expect(client.setExtraInformation("a" as never)).rejects.toThrow(TypeError);
  });

  it("report that an older daemon does not support it", async () => {
    const { one } = started();
    const refuse = {
      flowControl: false,
      handle: (server: Parameters<typeof answer>[0]) => answer(server, 0, "CS_ERR_INVALID_PARAM"),
    };
    Object.assign(one.engine, { requests: [...one.engine.requests.slice(0, 10), refuse, refuse] });
    const client = new Votequorum(new TestConnector(one.engine));
    const calls = [
      client.extraInformation(1),
      client.setExtraInformation(new Uint8Array(1)),
      client.trackExtraInformation(),
    ];
    for (const result of await Promise.allSettled(calls))
      expect(result).toMatchObject({ reason: { code: "CS_ERR_NOT_SUPPORTED" } });
  });
});
