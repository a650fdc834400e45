import { createSocket } from "node:dgram";
import { once } from "node:events";
import { expect, it } from "vitest";
import { loadNative } from "./load-native.ts";
import type { PacketTap } from "./packet-tap.ts";

const native = await loadNative();
const isRoot = process.geteuid?.() === 0;

it.runIf(native?.openPacketTap)("captures a datagram in both directions, and requires root", async () => {
  const open = native!.openPacketTap!;
  if (!isRoot) {
    expect(open).toThrow(/EPERM/);
    return;
  }
  const tap = open();
  const receiver = createSocket("udp4").bind(0, "127.0.0.1");
  const sender = createSocket("udp4");
  try {
    await once(receiver, "listening");
    const text = `packet tap ${process.pid}`;
    sender.send(text, receiver.address().port, "127.0.0.1");
    await once(receiver, "message");
    expect(seen(tap, text)).toEqual([
      { outgoing: true, lengthBytes: text.length + 28 },
      { outgoing: false, lengthBytes: text.length + 28 },
    ]);
  } finally {
    sender.close();
    receiver.close();
    tap.close();
  }
});

function seen(tap: PacketTap, text: string) {
  const packets = [];
  for (let packet = tap.read(); packet !== null; packet = tap.read()) {
    const { outgoing, lengthBytes, bytes } = packet;
    if (new TextDecoder("latin1").decode(bytes).endsWith(text)) packets.push({ outgoing, lengthBytes });
  }
  return packets;
}
