import { setTimeout as sleep } from "node:timers/promises";
import type { Authkey } from "@corosync/crypto";
import { udpChecksumErrors } from "@corosync/host-network";
import { loadNative } from "@corosync/native";
import type { PacketTap } from "@corosync/native/internal";
import type { Settings, Traffic } from "./evidence.ts";
import { PacketReader } from "./packet-reader.ts";
import { TrafficRecord } from "./traffic-record.ts";

const READ_INTERVAL_MS = 10;
const READ_MAX_MS = 50;

/**
 * Captures the packets between this node and the others.
 * @param unknown receives the reason if capturing is not possible
 * @returns null if capturing is not possible
 */
export async function listen(
  { cipher, hash, links, nodeId }: Settings,
  key: Authkey | null,
  listenMs: number,
  unknown: string[],
): Promise<Traffic | null> {
  const why = (reason: string) => {
    unknown.push(`the traffic from the other nodes: ${reason}`);
    return null;
  };
  let reason = "this system does not support packet capture";
  const native = await loadNative((text) => {
    reason = text;
  });
  let tap: PacketTap;
  try {
    if (native === null || native.openPacketTap === null) return why(reason);
    tap = native.openPacketTap();
  } catch (error) {
    return why(`packet capture requires root (${(error as NodeJS.ErrnoException).code})`);
  }
  try {
    const reader = new PacketReader({ cipher, hash, key });
    const others = links.flatMap(({ members }) => members.filter((one) => one.nodeId !== nodeId));
    const record = new TrafficRecord(
      (payload, sender) => reader.read(payload, sender),
      links.map(({ port }) => port),
      others.map(({ address }) => address),
    );
    const errorsBefore = udpChecksumErrors();
    for (const end = performance.now() + listenMs; performance.now() < end; await sleep(READ_INTERVAL_MS))
      // On a busy interface the packets never run out.
      for (const pause = performance.now() + READ_MAX_MS; performance.now() < pause;) {
        const packet = tap.read();
        if (packet === null) break;
        record.add(packet);
      }
    return {
      ...record.summary(Math.round(listenMs)),
      hasKey: key !== null || hash === "none",
      checksumErrors: udpChecksumErrors() - errorsBefore,
    };
  } finally {
    tap.close();
  }
}
