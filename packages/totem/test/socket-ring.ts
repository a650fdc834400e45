import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { isIPv6 } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ByteSpan } from "@corosync/codec";
import { Authkey, createEnvelope, type PacketEnvelope } from "@corosync/crypto";
import { fillSystemRandom } from "@corosync/crypto/internal";
import { loadNative } from "@corosync/native";
import { assert, onTestFinished } from "vitest";
import {
  type Member,
  type OpenTransport,
  type SocketSettings,
  type TotemSettings,
  type UdpuSettings,
  udp,
  udpu,
} from "../src/index.ts";
import { openTotem, RingIdFile, type Totem, type TotemDriver, totemConfig } from "../src/internal.ts";

/** For tests that need a token to be lost. On a busy machine they can also expire unintentionally. */
export const SHORT_TIMEOUTS: TotemSettings = {
  tokenTimeoutMs: 300,
  consensusMs: 360,
  joinMs: 30,
  mergeMs: 50,
};
/** A ring forms quickly with these, and a busy machine does not end it. */
export const LONG_TIMEOUTS: TotemSettings = {
  tokenTimeoutMs: 20_000,
  tokenRetransmitMs: 70,
  holdMs: 40,
  joinMs: 30,
  mergeMs: 50,
};

export function envelope(keyByte: number): PacketEnvelope {
  const key = new Authkey(new Uint8Array(128).fill(keyByte));
  const created = createEnvelope({ cipher: "aes256", hash: "sha256", key, fillRandom: fillSystemRandom });
  assert(created !== null, "only a suite without cipher and hash has no envelope");
  return created;
}

/** The first three bytes of addresses in 127/8 that no other test uses. */
export function loopbackNetwork(): string {
  const ofProcess = 20 + (process.pid % 200);
  return `127.${ofProcess}.${randomInt(250)}`;
}

export async function freePort(address: string): Promise<number> {
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  socket.bind(0, address);
  await once(socket, "listening");
  const { port } = socket.address();
  socket.close();
  return port;
}

export interface Node {
  readonly driver: TotemDriver;
  readonly totem: Totem;
  readonly messages: string[];
  readonly logs: string[];
  send(text: string): boolean;
}

/** Null when only Node's own sockets are available. */
export const openDatagramSocket = (await loadNative())?.openDatagramSocket ?? null;

/** Both transports over plain UDP. */
export const TRANSPORTS = ["udpu", "udp"] as const;
export type TransportName = (typeof TRANSPORTS)[number];

export function openTransport(
  name: TransportName,
  { openDatagramSocket = null, ...settings }: SocketSettings & Pick<UdpuSettings, "openDatagramSocket">,
): OpenTransport {
  return name === "udpu"
    ? udpu({ ...settings, openDatagramSocket })
    : udp({ ...settings, group: MULTICAST_GROUP });
}

/** Node's sockets, those of `@corosync/native`, or both on alternate nodes to test them against each other. */
export type SocketKind = "node" | "native" | "both";

/** The kinds that this machine has. */
export const SOCKET_KINDS: readonly SocketKind[] = openDatagramSocket ? ["node", "native"] : ["node"];

interface NodesOptions {
  /** Default "both". */
  readonly sockets?: SocketKind;
  /** The number of configured nodes. Default: as many as are opened. */
  readonly configured?: number;
  /** Members that no test opens. */
  readonly extraMembers?: readonly Member[];
  readonly transport?: TransportName;
  readonly settings?: (i: number) => TotemSettings;
}

/** Nodes on 127.x.y.1, .2, … of a network that no other test uses. */
export async function openNodes(
  count: number,
  envelopes: (i: number) => PacketEnvelope | null,
  {
    configured = count,
    extraMembers = [],
    transport = "udpu",
    sockets = "both",
    settings = () => ({}),
  }: NodesOptions = {},
) {
  const network = loopbackNetwork();
  const port = await freePort(`${network}.1`);
  const members = Array.from({ length: configured }, (_, i) => ({
    nodeId: i + 1,
    addresses: [`${network}.${i + 1}`],
  }));
  const directory = mkdtempSync(join(tmpdir(), "totem-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const usesNativeSockets = (i: number) => sockets === "native" || (sockets === "both" && i % 2 === 0);
  /** Opens node `i + 1`, optionally with a member list of its own. */
  const openNode = async (
    i: number,
    list: readonly Member[] = [...members, ...extraMembers],
  ): Promise<Node> => {
    const messages: string[] = [];
    const logs: string[] = [];
    const socketSettings = {
      port,
      envelope: envelopes(i),
      openDatagramSocket: usesNativeSockets(i) ? openDatagramSocket : null,
    };
    const driver = await openTotem({
      transport: openTransport(transport, socketSettings),
      config: totemConfig(count, { tokenTimeoutMs: 1000, ...settings(i) }),
      nodeId: i + 1,
      members: list,
      ringIds: new RingIdFile(directory, i + 1),
      log: (level, text) => logs.push(`${level} ${text}`),
      onFatal: ({ message }) => logs.push(`fatal ${message}`),
    });
    onTestFinished(() => driver.close());
    const { totem } = driver;
    const group = totem.groups.join("a", {
      deliver: (_, message) => messages.push(Buffer.from(message.copy()).toString()),
      configurationChanged: (change) => {
        if (change.kind === "regular") setImmediate(() => totem.groups.acknowledgeTransition());
      },
    });
    driver.start();
    return {
      driver,
      totem,
      messages,
      logs,
      send: (text) => group.multicast(new ByteSpan(Buffer.from(text))),
    };
  };
  const nodes: Node[] = [];
  for (let i = 0; i < count; i++) nodes.push(await openNode(i));
  return { nodes, members, port, network, directory, openNode };
}

export const MULTICAST_GROUP = "239.255.7.1";
