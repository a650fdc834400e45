import { Socket } from "node:dgram";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished, vi } from "vitest";
import { type OpenTransport, udpu } from "../src/index.ts";
import { totemConfig } from "../src/internal.ts";
import { sendRefusalText } from "../src/ring/path-warnings.ts";
import { HEADER_BYTES } from "../src/wire/header.ts";
import { freePort } from "./socket-ring.ts";

const address = (nodeId: number) => `127.${20 + (process.pid % 200)}.249.${nodeId}`;
const errorWith = (code: string) => Object.assign(new Error(code), { code });

async function openNode(open: OpenTransport) {
  const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [address(nodeId)] }));
  const transport = await open({ nodeId: 1, members, config: totemConfig(2), log: () => {} });
  onTestFinished(() => transport.close());
  return {
    send: () => transport.multicastControl(new Uint8Array(HEADER_BYTES)),
    warning: () => sendRefusalText(2, transport.sendError?.(2)),
  };
}

/** Returns the warning about node 2 after a fake socket has failed to send a packet to that node. */
async function warningAfter(code: string): Promise<string | null> {
  const socket = {
    congested: false,
    setDestinations: () => {},
    multicast: () => {},
    send: () => errorWith(code),
    routeMtuBytes: () => null,
    close: () => {},
  };
  const node = await openNode(udpu({ port: 5405, openDatagramSocket: () => socket }));
  node.send();
  return node.warning();
}

it.each([
  ["EPERM", "firewall"],
  ["EACCES", "route of type prohibit"],
  ["ENETUNREACH", "addresses and routes"],
  ["EHOSTUNREACH", "route of type unreachable"],
  ["EINVAL", "route of type blackhole"],
  ["ENETDOWN", "interfaces"],
  ["ENODEV", "interfaces"],
  ["EADDRNOTAVAIL", "addresses"],
  // WireGuard without a key for the peer gives an error for which Node has no name.
  ["UNKNOWN", "interfaces"],
])("a send that fails with %s points to this host's %s", async (code, advice) => {
  expect(await warningAfter(code)).toMatch(new RegExp(`^This host refuses to send to node 2: .*${advice}`));
});

it.each([
  "EAGAIN",
  "ENOBUFS",
  "ENOMEM",
  "ECONNREFUSED",
  "EHOSTDOWN",
  "EMSGSIZE",
  "ENONET",
  "ENOPROTOOPT",
  "EPROTO",
])(
  "a send that fails with %s, from load or from an ICMP message, does not point to this host",
  async (code) => {
    expect(await warningAfter(code)).toBeNull();
  },
);

it.each([
  ["EHOSTUNREACH", false],
  ["EACCES", false],
  ["EPERM", true],
])(
  "on a connected socket, which also reports a peer's firewall, %s points to this host: %s",
  async (code, isLocal) => {
    const node = await openNode(udpu({ port: await freePort(address(1)), openDatagramSocket: null }));
    const send = vi.spyOn(Socket.prototype, "send").mockImplementation((...values: unknown[]) => {
      (values.at(-1) as (error: Error) => void)(errorWith(code));
    });
    onTestFinished(() => send.mockRestore());
    node.send();
    await waitFor(() => send.mock.calls.length > 0);
    expect(node.warning() !== null).toBe(isLocal);
  },
);
