// A transport of your own, over TCP: createRing({ nodeId, members, transport: tcp(5405) }).
// It neither encrypts nor authenticates packets, so outside loopback the ring needs `insecure: true`.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { ByteSpan } from "@corosync/totem";

const LENGTH_BYTES = 2;
const MAX_QUEUED_BYTES = 1024 * 1024;
const IDLE_TIMEOUT_MS = 5000;

/** @type {(port: number) => import("@corosync/totem").OpenTransport} */
export const tcp =
  (port) =>
  async ({ nodeId, members }) => {
    const addressOf = (id) => members.find((member) => member.nodeId === id)?.addresses[0];
    const localAddress = addressOf(nodeId);
    const outgoing = new Map();
    const sockets = new Set();
    let blocked = [];
    let receiver;

    // A connection that fails or is idle is closed, and the next packet opens another. The ring retransmits what was lost.
    function track(socket) {
      sockets.add(socket);
      socket.setTimeout(IDLE_TIMEOUT_MS, () => socket.destroy());
      return socket.on("error", () => socket.destroy()).on("close", () => sockets.delete(socket));
    }

    function send(id, packet) {
      const host = addressOf(id);
      if (!host || id === nodeId || blocked.includes(id) || !server.listening) return;
      if (!outgoing.get(host)?.writable)
        outgoing.set(host, track(connect({ host, port, localAddress, noDelay: true })));
      const frame = Buffer.concat([Buffer.alloc(LENGTH_BYTES), packet]);
      frame.writeUInt16BE(packet.length);
      if (outgoing.get(host).writableLength < MAX_QUEUED_BYTES) outgoing.get(host).write(frame);
    }

    function sendToAll(packet) {
      for (const member of members) send(member.nodeId, packet);
    }

    const server = createServer((socket) => {
      const from = socket.remoteAddress;
      let rest = Buffer.alloc(0);
      track(socket).on("data", (bytes) => {
        const sender = members.find(({ addresses }) => addresses[0] === from);
        rest = Buffer.concat([rest, bytes]);
        while (rest.length >= LENGTH_BYTES && rest.length >= LENGTH_BYTES + rest.readUInt16BE()) {
          const packet = new Uint8Array(rest.subarray(LENGTH_BYTES, LENGTH_BYTES + rest.readUInt16BE()));
          rest = rest.subarray(LENGTH_BYTES + packet.length);
          if (sender && !blocked.includes(sender.nodeId)) receiver?.receive(new ByteSpan(packet), from);
        }
      });
    });
    await once(server.listen(port, localAddress), "listening");

    return {
      packetBytes: 8192,
      congested: false,
      start(ring) {
        receiver = ring;
      },
      multicast({ bytes, offsets, lengths, count }) {
        for (let i = 0; i < count; i++) sendToAll(bytes.subarray(offsets[i], offsets[i] + lengths[i]));
      },
      multicastControl: sendToAll,
      sendToken(id, token, length) {
        send(id, token.subarray(0, length));
        return members.some((member) => member.nodeId === id);
      },
      async setMemberList(list) {
        members = list;
      },
      block(ids) {
        blocked = ids;
      },
      discardPending: () => undefined,
      async close() {
        receiver = undefined;
        for (const socket of sockets) socket.destroy();
        await once(server.close(), "close");
      },
    };
  };
