import type { ServiceEngine, ServiceHost } from "@corosync/engine";
import { expect, it } from "vitest";
import { BusCluster } from "./bus-cluster.ts";
import { idleService } from "./idle-service.ts";

/** Starts a node with the services 20 and 21, which take datagrams, and 22, which does not. Node 2 is its only peer. */
function setUp(hasChannel = true) {
  const hosts = new Map<number, ServiceHost>();
  const sent: unknown[] = [];
  const received: unknown[] = [];
  let receive = (_nodeId: number, _bytes: Uint8Array): void => undefined;
  const serviceOf = (id: number): ServiceEngine => ({
    ...idleService(id),
    start: (host) => void hosts.set(id, host),
    datagram: (nodeId, bytes) => void received.push({ id, nodeId, bytes: [...bytes] }),
  });
  new BusCluster().add(1, {
    services: [serviceOf(20), serviceOf(21), idleService(22)],
    ...(hasChannel && {
      datagrams: {
        send: (nodeId, bytes) => nodeId === 2 && sent.push([...bytes]) > 0,
        onReceive: (handler) => {
          receive = handler;
        },
      },
    }),
  });
  const send = (nodeId: number) => hosts.get(21)!.sendDatagram(nodeId, Uint8Array.of(7, 8));
  return { send, sent, receive, received };
}

it("a datagram begins with the id of its service, and its sender learns whether it was sent", () => {
  const { send, sent } = setUp();
  expect([send(2), send(3), sent]).toEqual([true, false, [[21, 7, 8]]]);
});

it("a datagram reaches only the service that it names", () => {
  const { receive, received } = setUp();
  for (const bytes of [[21, 7, 8], [22, 7], [23, 7], []]) receive(2, Uint8Array.from(bytes));
  expect(received).toEqual([{ id: 21, nodeId: 2, bytes: [7, 8] }]);
});

it("no datagram is sent by an executive without a channel", () => {
  expect(setUp(false).send(2)).toBe(false);
});
