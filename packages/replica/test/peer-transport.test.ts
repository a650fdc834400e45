import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, Server, Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Cluster } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished, vi } from "vitest";
import { decodeMessage, type Offer } from "../src/protocol/messages.ts";
import { ringAddress } from "../src/store/node-list.ts";
import { PeerTransport } from "../src/store/peer-transport.ts";
import { connectToPeer, frame, frameReader } from "../src/store/tls-connection.ts";

const HOST = "127.0.0.1";
/** The third one crosses the first megabyte. */
const MESSAGES = [100, 900_000, 300_000, 1, 7, 300_001, 65_536].map((length) => randomBytes(length));
const ALL = MESSAGES.map((message) => message.toString("base64"));

/** @param before runs before the offer reaches its receiver */
function transports(
  port: number | false,
  before: (offer: Offer) => Promise<unknown> = async () => undefined,
) {
  const byGroup: string[] = [];
  const byConnection: string[] = [];
  const warnings: string[] = [];
  const group = { delivers: true };
  const multicast = async (bytes: Uint8Array) => {
    const message = decodeMessage(bytes);
    if (message?.kind !== "offer") {
      byGroup.push(Buffer.from(bytes).toString("base64"));
      return void (group.delivers && setImmediate(() => sender.delivered(bytes)));
    }
    await before(message);
    receiver.receive(1, message, (taken) => byConnection.push(Buffer.from(taken).toString("base64")));
  };
  const sender = new PeerTransport(1, port, multicast, (text) => warnings.push(text));
  const receiver = new PeerTransport(2, 0, multicast, (text) => warnings.push(text));
  sender.addresses = new Map([[1, HOST]]);
  receiver.addresses = sender.addresses;
  return { group, sender, receiver, byGroup, byConnection, warnings };
}

it("sends the first megabyte through the group and the rest on a connection, which only the key opens", async () => {
  const stolen: Uint8Array[] = [];
  const { sender, byGroup, byConnection, warnings } = transports(0, (offer) =>
    once(
      connectToPeer(HOST, { ...offer, key: "00".repeat(32) }, (bytes) => stolen.push(bytes)),
      "error",
    ),
  );
  await sender.send(1, MESSAGES);
  await waitFor(() => expect(byConnection).toHaveLength(5));
  expect([...byGroup, ...byConnection]).toEqual(ALL);
  expect(stolen).toEqual([]);
  expect(warnings).toEqual([]);
});

it("connects to the address that the ring uses for a node that is listed by name", async () => {
  const { sender, receiver, byConnection, warnings } = transports(0);
  const get = async (key: string) => ({
    value: key === "runtime.members.1.ip" ? `r(0) ip(${HOST}) r(1) ip(::1) ` : "",
  });
  for (const transport of [sender, receiver]) {
    // The resolver refuses this name without asking a server.
    transport.addresses = new Map([[1, "no..name"]]);
    transport.ringAddress = (nodeId) => ringAddress({ cmap: { get } } as unknown as Cluster, nodeId);
  }
  await sender.send(1, MESSAGES);
  expect(warnings).toEqual([]);
  await waitFor(() => expect(byConnection).toHaveLength(5));
});

it("uses the group, and says why, when the receiver does not connect", { tags: "slow" }, async () => {
  const { sender, receiver, byGroup, warnings } = transports(0);
  receiver.addresses = new Map();
  await sender.send(1, MESSAGES);
  expect(byGroup).toEqual(ALL);
  expect(warnings).toEqual([expect.stringContaining("did not connect to 127.0.0.1 by TCP")]);
});

it("offers a connection again while it uses the group", { tags: "slow" }, async () => {
  let offers = 0;
  const { sender, receiver, byGroup, byConnection, warnings } = transports(0, async () => {
    receiver.addresses = ++offers === 1 ? new Map() : sender.addresses;
  });
  function* slowly() {
    yield* MESSAGES.slice(0, 3);
    const { now } = performance;
    const clock = vi.spyOn(performance, "now").mockImplementation(() => now.call(performance) + 2000);
    onTestFinished(() => clock.mockRestore());
    yield* MESSAGES.slice(3);
  }
  await sender.send(1, slowly());
  await waitFor(() => expect(byConnection).toHaveLength(4));
  expect([...byGroup, ...byConnection]).toEqual(ALL);
  expect(warnings).toHaveLength(1);
});

it("has one part in the group at a time, and ends the transfer when the engine is lost", async () => {
  const { group, sender, byGroup } = transports(false);
  group.delivers = false;
  const sending = sender.send(1, MESSAGES);
  await nextTurn();
  sender.delivered(MESSAGES[0]!);
  await nextTurn();
  sender.disconnected();
  await sending;
  expect(byGroup).toEqual(ALL.slice(0, 2));
});

it.for([true, false])(
  "waits for a port that is taken, or takes another; it is released: %s",
  { tags: "slow" },
  async (isReleased) => {
    const other = createServer().listen(0, HOST);
    await once(other, "listening");
    const { port } = other.address() as AddressInfo;
    const ports: number[] = [];
    const { sender, warnings } = transports(port, async (offer) => ports.push(offer.port));
    const listen = vi.spyOn(Server.prototype, "listen");
    onTestFinished(() => listen.mockRestore());
    const sending = sender.send(1, MESSAGES);
    await (isReleased ? waitFor(() => listen.mock.calls.length > 1) : sending);
    other.close();
    await sending;
    expect(ports.map((one) => one === port)).toEqual([isReleased]);
    expect(warnings).toEqual([]);
  },
);

it("opens no port when TCP is disabled", async () => {
  const { sender, byGroup, warnings } = transports(false);
  await sender.send(1, MESSAGES);
  expect(byGroup).toEqual(ALL);
  expect(warnings).toEqual([]);
});

it("reassembles messages however the stream is split, and delivers none after close", () => {
  const bytes = Buffer.concat(["one", "", "close", "late"].map((text) => frame(Buffer.from(text))));
  for (let length = 1; length <= bytes.length; length++) {
    const socket = new Socket();
    const texts: string[] = [];
    const read = frameReader(socket, (message) => {
      if (texts.push(Buffer.from(message).toString()) === 3) socket.destroy();
    });
    for (let at = 0; at < bytes.length; at += length) read(bytes.subarray(at, at + length));
    expect(texts).toEqual(["one", "", "close"]);
  }
});
