import { once } from "node:events";
import { afterAll, expect, it } from "vitest";
import { ConnectedSocket, ConnectedSockets } from "./connected-sockets.ts";
import { boundSocket } from "./node-socket.ts";

const ANY_PORT = { address: "127.0.0.1", port: 0, bufferBytes: 65_536 };
const receiver = await boundSocket(ANY_PORT);
const sender = await boundSocket(ANY_PORT);
afterAll(() => {
  receiver.close();
  sender.close();
});

it("reports a missing route, keeps its socket, and sends within the call once connected", async () => {
  const { port } = receiver.address();
  // A socket bound to loopback has no route out of the machine.
  const outside = await ConnectedSocket.open(sender, "192.0.2.1", port);
  const error = await new Promise<NodeJS.ErrnoException | null>((resolve) =>
    outside.sendReporting(Uint8Array.of(1), resolve),
  );
  expect(error?.code).toMatch(/^(EINVAL|ENETUNREACH)$/);

  const inside = await ConnectedSocket.open(sender, "127.0.0.1", port);
  inside.sendReporting(Uint8Array.of(3), () => inside.send(Uint8Array.of(9, 4, 9), 1, 1));
  const [first] = await once(receiver, "message");
  const [second] = await once(receiver, "message");
  expect([[...first], [...second]]).toEqual([[3], [4]]);
});

const endpoint = (host: number) => ({ address: `127.0.0.${host}`, port: 5405 });
const listOf = (...ids: number[]) => new Map(ids.map((id) => [id, endpoint(id)]));

function peerSockets() {
  const opened: ConnectedSocket[] = [];
  const refused = new Set<string>();
  const peers = new ConnectedSockets(async ({ address, port }) => {
    if (refused.has(address)) throw new Error(`no socket to ${address}`);
    const socket = await boundSocket(ANY_PORT);
    const connected = await ConnectedSocket.open(socket, address, port);
    opened.push(connected);
    return connected;
  });
  const destinations = (): string[] =>
    [2, 3, 4, 5].flatMap((id) => peers.get(id)?.socket.remoteAddress().address ?? []);
  const stillOpen = (): number => opened.filter(({ socket }) => isOpen(socket)).length;
  return { peers, refused, opened, destinations, stillOpen };
}

function isOpen(socket: ConnectedSocket["socket"]): boolean {
  try {
    socket.address();
    return true;
  } catch {
    return false;
  }
}

it("has one socket to each other member, and keeps those of members that stay (spec totem 15.3)", async () => {
  const { peers, opened, destinations, stillOpen } = peerSockets();
  await peers.setPeers(listOf(2, 3));
  const toThree = peers.get(3);
  await peers.setPeers(listOf(3, 4));
  expect(destinations()).toEqual(["127.0.0.3", "127.0.0.4"]);
  expect(peers.get(3)).toBe(toThree);
  await peers.setPeers(listOf(4).set(3, endpoint(33)));
  expect(destinations()).toEqual(["127.0.0.33", "127.0.0.4"]);
  expect([opened.length, stillOpen()]).toEqual([4, 2]);
  await peers.close();
  expect(stillOpen()).toBe(0);
});

it("closes what it opened for a member that was removed meanwhile", async () => {
  const { peers, destinations, stillOpen } = peerSockets();
  const changes = [[2, 3, 4], [], [4], [3, 2]].map((ids) => peers.setPeers(listOf(...ids)));
  await Promise.all(changes);
  expect(destinations()).toEqual(["127.0.0.2", "127.0.0.3"]);
  expect(stillOpen()).toBe(2);
  const last = peers.setPeers(listOf(5));
  await Promise.all([last, peers.close()]);
  expect(stillOpen()).toBe(0);
});

it("continues after a socket could not be opened", async () => {
  const { peers, refused, destinations } = peerSockets();
  refused.add("127.0.0.2");
  const list = listOf(2, 4);
  await expect(peers.setPeers(list)).rejects.toThrow("no socket to 127.0.0.2");
  expect(destinations()).toEqual(["127.0.0.4"]);
  refused.clear();
  await peers.setPeers(listOf(2, 3));
  expect(destinations()).toEqual(["127.0.0.2", "127.0.0.3"]);
  await peers.close();
});
