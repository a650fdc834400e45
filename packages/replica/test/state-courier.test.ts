import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, it, vi } from "vitest";
import { decodeMessage, type Offer } from "../src/messages.ts";
import { StateCourier } from "../src/state-courier.ts";
import { joinLine } from "../src/state-line.ts";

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
  const sender = new StateCourier(1, port, multicast, (text) => warnings.push(text));
  const receiver = new StateCourier(2, 0, multicast, (text) => warnings.push(text));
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
