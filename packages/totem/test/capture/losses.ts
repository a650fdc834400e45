import { ringName } from "./captured-sends.ts";
import { addressOf, type Capture, type CapturedPacket } from "./captures.ts";

/**
 * Finds the captured packets that never reached a node. Packets are captured at the sender, so a loss shows only in the
 * node's reaction. A mcast was lost if the node requests it before another copy arrives. A token was lost if the node
 * never forwards it.
 */
export function lossesOf(capture: Capture, node: number): Set<CapturedPacket> {
  const address = addressOf(capture, node);
  const lost = new Set<CapturedPacket>();
  capture.packets.forEach((packet, index) => {
    if (packet.src === address) return;
    const later = capture.packets.slice(index + 1);
    if (packet.decoded.msg === "mcast" && isMcastLost(packet, later, address)) lost.add(packet);
    if (packet.decoded.msg === "orf_token" && isTokenLost(packet, later, address)) lost.add(packet);
  });
  return lost;
}

function isMcastLost(packet: CapturedPacket, later: readonly CapturedPacket[], address: string): boolean {
  const name = `${ringName(packet)}/${packet.decoded["seq"]}`;
  for (const next of later) {
    if (next.decoded.msg === "mcast" && `${ringName(next)}/${next.decoded["seq"]}` === name) return false;
    if (next.src === address && next.decoded.msg === "orf_token" && asksFor(next, name)) return true;
  }
  return false;
}

/** Whether the node resends an older token instead of forwarding this one. */
function isTokenLost(packet: CapturedPacket, later: readonly CapturedPacket[], address: string): boolean {
  const next = later.find(({ src, decoded }) => src === address && decoded.msg.endsWith("token"));
  if (!next || !packet.dst.includes(address) || ringName(next) !== ringName(packet)) return false;
  return (next.decoded["token_seq"] as number) <= (packet.decoded["token_seq"] as number);
}

function asksFor(token: CapturedPacket, name: string): boolean {
  const list = token.decoded["rtr_list"] as readonly { readonly seq: number }[];
  return list.some(({ seq }) => `${ringName(token)}/${seq}` === name);
}
