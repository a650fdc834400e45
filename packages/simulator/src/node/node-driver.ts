import { ByteSpan } from "@corosync/codec";
import type { PacketBatch, Transport } from "@corosync/totem";
import { TotemDriver, type TotemDriverOptions } from "@corosync/totem/internal";
import type { RingLog } from "../checkers/ring-log.ts";

/** The daemon's driver, extended to give the checkers the events that are not visible on the network. */
export class NodeDriver extends TotemDriver {
  constructor(
    options: TotemDriverOptions,
    transport: Transport,
    readonly ringLog: RingLog,
  ) {
    super(options, transport);
  }

  protected override handOver(packet: ByteSpan, from: string): void {
    const { checks } = this.ringLog;
    checks.receives(packet);
    super.handOver(packet, from);
    checks.received();
  }

  /** Reports a token that the node sends to itself, because it bypasses the transport. */
  override sendToken(target: number, token: Uint8Array, length: number): boolean {
    const { nodeId } = this.ringLog;
    if (target === nodeId) this.ringLog.tokenSent(nodeId, new ByteSpan(token.slice(0, length)));
    return super.sendToken(target, token, length);
  }

  /** Reports the mcasts that do not take the transport's `multicast`. */
  override multicast(batch: PacketBatch): void {
    if (this.totem.audience !== null)
      for (const packet of batch.packets()) this.ringLog.mcastSent(new ByteSpan(packet.slice()));
    super.multicast(batch);
  }

  override malformed(from: string, reason: string): void {
    this.ringLog.checks.complained(from, reason);
  }
}
