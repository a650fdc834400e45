import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, Socket } from "node:net";
import { expect, it, vi } from "vitest";
import { Courier } from "../src/courier.ts";
import { decodeMessage, type Invitation, type Offer } from "../src/messages.ts";
import { frame, frameReader, joinLine } from "../src/tls-line.ts";

const HOST = "127.0.0.1";
/** The third one crosses the first megabyte. */
const MESSAGES = [100, 900_000, 300_000, 1, 7, 2_000_000, 65_536].map((length) => randomBytes(length));
const ALL = MESSAGES.map((message) => message.toString("base64"));

/** @param before runs before the offer reaches its receiver */
function couriers(port: number | false, before: (offer: Offer) => Promise<unknown> = async () => undefined) {
  const byGroup: string[] = [];
  const byLine: string[] = [];
  const warnings: string[] = [];
  const multicast = async (bytes: Uint8Array) => {
    const message = decodeMessage(bytes);
    if (message?.kind !== "offer") return void byGroup.push(Buffer.from(bytes).toString("base64"));
    await before(message);
    receiver.receive(1, message, (taken) => byLine.push(Buffer.from(taken).toString("base64")));
  };
  const sender = new Courier(1, port, multicast, (text) => warnings.push(text));
  const receiver = new Courier(2, 0, multicast, (text) => warnings.push(text));
  sender.addresses = new Map([[1, HOST]]);
  receiver.addresses = sender.addresses;
  return { sender, receiver, byGroup, byLine, warnings };
}

it("sends the first megabyte through the group and the rest on a connection, which only the key opens", async () => {
  const stolen: Uint8Array[] = [];
  const { sender, byGroup, byLine, warnings } = couriers(0, (offer) =>
    once(
      joinLine(HOST, { ...offer, key: "00".repeat(32) }, (bytes) => stolen.push(bytes)),
      "error",
    ),
  );
  await sender.send("2.a", 1, MESSAGES);
  await vi.waitFor(() => expect(byLine).toHaveLength(5));
  expect([...byGroup, ...byLine]).toEqual(ALL);
  expect([stolen, warnings]).toEqual([[], []]);
});

it("uses the group, and says why, when the receiver does not connect", async () => {
  const { sender, receiver, byGroup, warnings } = couriers(0);
  receiver.addresses = new Map();
  await sender.send("2.a", 1, MESSAGES);
  expect(byGroup).toEqual(ALL);
  expect(warnings).toEqual([expect.stringContaining("did not connect to 127.0.0.1 by TCP")]);
});

it("uses the group, and says why, when the port is taken", async () => {
  const other = createServer().listen(0, HOST);
  await once(other, "listening");
  const { sender, byGroup, warnings } = couriers((other.address() as AddressInfo).port);
  await sender.send("2.a", 1, MESSAGES);
  other.close();
  expect(byGroup).toEqual(ALL);
  expect(warnings).toEqual([expect.stringContaining("EADDRINUSE")]);
});

it("opens no port when told not to", async () => {
  const { sender, byGroup, warnings } = couriers(false);
  await sender.send("2.a", 1, MESSAGES);
  expect(byGroup).toEqual(ALL);
  expect(warnings).toEqual([]);
});

/** Invites `count` members, and returns the invitation that went to the group. */
async function invite(count: number) {
  const invitations: Invitation[] = [];
  const taken: number[] = [];
  const warnings: string[] = [];
  const multicast = async (bytes: Uint8Array) => void invitations.push(decodeMessage(bytes) as Invitation);
  const courier = new Courier(1, 0, multicast, (text) => warnings.push(text));
  courier.addresses = new Map([[1, HOST]]);
  const lines = courier.invite(7, count, (bytes) => taken.push(...bytes))!;
  await vi.waitFor(() => expect(invitations).toMatchObject([{ kind: "invitation", term: 7 }]));
  return { courier, lines, invitation: invitations[0]!, taken, warnings };
}

async function expectClosedPort(invitation: Invitation): Promise<void> {
  const [error] = await once(
    joinLine(HOST, invitation, () => undefined),
    "error",
  );
  expect(error.code).toBe("ECONNREFUSED");
}

it("connects a soloist with the others in both directions, and then closes its port", async () => {
  const { courier, lines, invitation, taken } = await invite(2);
  const received: string[][] = [[], []];
  for (const [i, texts] of received.entries())
    courier
      .accept(1, invitation, (bytes) => texts.push(Buffer.from(bytes).toString("base64")))!
      .send(Uint8Array.of(i));
  await vi.waitFor(() => expect(taken.toSorted()).toEqual([0, 1]));
  for (const message of MESSAGES) lines.send(message);
  await vi.waitFor(() => expect(received.flat()).toHaveLength(2 * ALL.length));
  expect(received).toEqual([ALL, ALL]);
  await expectClosedPort(invitation);
  lines.close();
});

it("closes the port without a warning when an invitation is withdrawn", async () => {
  const { lines, invitation, warnings } = await invite(2);
  lines.close();
  await expectClosedPort(invitation);
  expect(warnings).toEqual([]);
});

it("finds the messages of a line however its bytes are cut, and passes none on once it is closed", () => {
  const bytes = Buffer.concat(["one", "", "close", "late"].map((text) => frame(Buffer.from(text))));
  for (let length = 1; length <= bytes.length; length++) {
    const line = new Socket();
    const texts: string[] = [];
    const read = frameReader(line, (message) => {
      if (texts.push(Buffer.from(message).toString()) === 3) line.destroy();
    });
    for (let at = 0; at < bytes.length; at += length) read(bytes.subarray(at, at + length));
    expect(texts).toEqual(["one", "", "close"]);
  }
});
