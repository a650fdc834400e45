import { responseHeader } from "@corosync/engine";
import type { TestClient } from "@corosync/engine/testing";
import { slowdownAt } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { idleHost, OUTLINE } from "../../test/idle-host.ts";
import { responseText } from "../client/call-codec.ts";
import { decodeText } from "../protocol/requests.ts";
import { ServiceStatus } from "../status/service-status.ts";
import { deserialize } from "../values/state-slices.ts";
import { Subscribers } from "./subscribers.ts";

/** Three of these are more than one turn writes. */
const LARGE = "x".repeat(800_000);

function setUp(count: number) {
  const { node, host, connect } = idleHost();
  const queue = { bytes: 0 };
  const subscribers = new Subscribers(
    { outline: OUTLINE, host, status: new ServiceStatus(OUTLINE, host) },
    (bytes) => {
      queue.bytes += bytes;
    },
  );
  const clients = Array.from({ length: count }, connect);
  for (const client of clients) subscribers.add(client);
  return { node, subscribers, clients, queue, connect };
}

const textsOf = (client: TestClient) =>
  client
    .takeEvents()
    .map((bytes) => decodeText(bytes.subarray(responseHeader.size, responseHeader.size + 1)));

it("each open subscriber gets each event once, at once", () => {
  const { node, subscribers, clients, queue } = setUp(4);
  subscribers.add(clients[0]!);
  subscribers.remove(clients[1]!);
  clients[2]!.close();
  for (const events of [["a", "b"], [], ["c"]]) subscribers.emit(events);
  expect(clients.map(textsOf)).toEqual([["a", "b", "c"], [], [], ["a", "b", "c"]]);
  expect([queue.bytes, node.timers]).toEqual([0, []]);
});

it("nothing is kept without subscribers", () => {
  const { subscribers, queue } = setUp(0);
  subscribers.emit(["a"]);
  expect(queue.bytes).toBe(0);
});

it("events wait for the next turn after 2 MiB, and do not reach a later subscriber", () => {
  const { node, subscribers, clients, queue, connect } = setUp(4);
  for (const text of [LARGE, "b", "c"]) subscribers.emit([text]);
  clients.push(connect());
  subscribers.add(clients[4]!);
  expect([clients.map(textsOf), node.timers.length]).toEqual([[["x"], ["x"], ["x"], [], []], 1]);
  expect(queue.bytes).toBeGreaterThan(LARGE.length);
  node.expireTimers();
  expect([clients.map(textsOf), queue.bytes]).toEqual([
    [["b", "c"], ["b", "c"], ["b", "c"], ["x", "b", "c"], []],
    0,
  ]);
});

it("an event that is emitted between turns follows those that wait", () => {
  const { node, subscribers, clients } = setUp(1);
  subscribers.emit([LARGE, LARGE, LARGE, "a"]);
  subscribers.emit([LARGE, LARGE, LARGE, "b"]);
  node.expireTimers();
  subscribers.emit(["c"]);
  node.expireTimers();
  expect(textsOf(clients[0]!).join("")).toBe("xxxaxxxbc");
});

it("small events count towards a turn too", () => {
  const { subscribers, clients } = setUp(1);
  subscribers.emit(Array.from({ length: 5000 }, () => ""));
  expect(clients[0]!.events.length).toBeLessThan(5000);
});

it.each([
  ["larger than 1 MiB", [["x".repeat(2 ** 20), "b"]]],
  ["faster than they can be written", [Array.from({ length: 340 }, () => LARGE), ["b"]]],
])("all are disconnected when events are %s", (reason, batches) => {
  const { node, subscribers, clients, queue } = setUp(2);
  for (const events of batches) subscribers.emit(events);
  expect([clients.map(({ open }) => open), queue.bytes]).toEqual([[false, false], 0]);
  subscribers.emit(batches[0]!);
  expect([node.log, queue.bytes]).toEqual([[expect.stringContaining(reason)], 0]);
});

it("the queue holds the most that one entry may emit", () => {
  const { subscribers, node } = setUp(1);
  subscribers.emit(Array.from({ length: 170 }, () => LARGE));
  subscribers.emit(["b"]);
  expect(node.log).toEqual([]);
});

it("knows whether anyone has subscribed", () => {
  expect(setUp(0).subscribers.audience).toHaveLength(0);
  expect(setUp(1).subscribers.audience).toHaveLength(1);
});

it("subscribers learn of the first state and of each new or later loss, and a late one of the last", () => {
  const { subscribers, clients, connect } = setUp(1);
  const loss = (sequence: number) => ({ epoch: { sequence, round: 1, id: `${sequence}` }, text: "why" });
  const report = (id: number, isNew = false) =>
    `loss {"loss":{"id":"${id}","reason":"why"},"isNew":${isNew}}`;
  for (const each of [null, null, loss(8), loss(8), loss(4), null, loss(12)])
    subscribers.stateAccepted(each, false);
  subscribers.stateAccepted(loss(4), true);
  clients.push(connect());
  subscribers.add(clients[1]!);
  const [early, late] = clients.map((each) => each.takeEvents().map((bytes) => responseText(bytes, "")));
  expect(early).toEqual(['loss {"loss":null,"isNew":false}', report(8), report(12), report(4, true)]);
  expect(late).toEqual([report(4)]);
});

it("subscribers get unavailable once for each outage, and a late subscriber gets the latest reason", () => {
  const { subscribers, clients, connect } = setUp(1);
  const eventsOf = (client: TestClient) =>
    client.takeEvents().map((bytes) => deserialize(responseText(bytes, "")));
  const unavailable = (reason: string) => ({ type: "unavailable", reason });
  const late = connect();
  subscribers.servingStopped("first");
  subscribers.servingStopped("second");
  subscribers.add(late);
  expect(eventsOf(late)).toEqual([unavailable("second")]);
  subscribers.servingStarted([1, 2]);
  subscribers.servingStopped("third");
  expect(eventsOf(clients[0]!)).toEqual([
    unavailable("first"),
    { type: "synchronized", members: [1, 2] },
    unavailable("third"),
  ]);
});

it("a subscriber is added and removed about as fast with 8,000 others as with none", () => {
  const slowdown = slowdownAt(8000, (size) => {
    const { subscribers, connect } = setUp(size);
    return () => {
      const clients = Array.from({ length: 200 }, connect);
      for (const client of clients) subscribers.add(client);
      for (const client of clients) subscribers.remove(client);
    };
  });
  expect(slowdown).toBeLessThan(8);
});
