import type { Verdict } from "@corosync/crypto/internal";
import { type LogLevel, LogLimiter } from "@corosync/support";

const LOG_INTERVAL_MS = 60_000;
/** A process that has just started is unproven for a round trip, which is not worth a warning. */
const PROOF_GRACE_MS = 1000;

const REASONS = {
  unproven:
    "the sender has not answered a replay protection challenge. Either the packet is being replayed, or this node's packets are not reaching the sender",
  repeated:
    "the packet has arrived before, or is too old. Either the packet is being replayed, or the network is duplicating packets",
  misdirected:
    "the packet was addressed to another node. Either the packet is being replayed, or the nodes disagree about their addresses",
} as const;

/** Counts and logs the packets that replay protection refuses, on any transport (spec replay 6). */
export class ReplayReport {
  /** The number of packets that replay protection has rejected. */
  packets = 0;
  readonly #log: (level: LogLevel, text: string) => void;
  readonly #limiter = new LogLimiter({ intervalMs: LOG_INTERVAL_MS, backsOff: true });
  /** When each node's first unproven packet since its last proof arrived. */
  readonly #unprovenMs = new Map<number, number>();

  constructor(log: (level: LogLevel, text: string) => void) {
    this.#log = log;
  }

  refused(nodeId: number, verdict: Exclude<Verdict, "fresh">, from: string, nowMs: number): void {
    this.packets++;
    if (verdict === "overtaken") return;
    if (verdict === "unproven") {
      const sinceMs = this.#unprovenMs.get(nodeId) ?? nowMs;
      this.#unprovenMs.set(nodeId, sinceMs);
      if (nowMs - sinceMs < PROOF_GRACE_MS) return;
    }
    const text = `Refused a packet of node ${nodeId} (from ${from}): ${REASONS[verdict]}.`;
    const line = this.#limiter.admit(`${nodeId}`, text, nowMs, verdict);
    if (line !== null) this.#log("warning", line);
  }

  /**
   * Records that a new process on a node has answered a replay protection challenge, so that its packets are now
   * accepted.
   */
  proven(nodeId: number): void {
    this.#unprovenMs.delete(nodeId);
  }

  /**
   * Logs that this machine was probably restored from a snapshot, because the node `nodeId` has received packets that
   * this process has no record of sending.
   */
  restored(nodeId: number): void {
    this.#log(
      "warning",
      `Node ${nodeId} has received packets from this node that this process has no record of sending. This machine was probably restored from a snapshot, and has lost everything that it received after the snapshot was taken.`,
    );
  }
}
