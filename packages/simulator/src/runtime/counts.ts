import type { FaultKind } from "../faults/fault.ts";

/** How often each thing happened in a run. A packet to several receivers counts for each of them. */
export class Counts {
  packets = 0;
  lost = 0;
  duplicated = 0;
  /** Packets that were delayed so that others could overtake them. */
  reordered = 0;
  corrupted = 0;
  /** Packets that were dropped by a partition or a cut. */
  separated = 0;
  /** ICMP errors that were sent because a daemon was dead or a firewall rejected a packet. */
  portsUnreachable = 0;
  /** Sends refused because the queue was full, and sends that waited for it. */
  sendsRefused = 0;
  sendsHeld = 0;
  /** Packets that met a receive buffer that was full. */
  overflowed = 0;
  /** Packets that waited for a node that was stopped or slow. */
  waited = 0;
  /** Starts of nodes whose clock is wrong. */
  wrongClocks = 0;
  /** Restarts of nodes, and how many of them had lost their ring-id file. */
  restarts = 0;
  amnesias = 0;
  /** Message and token sequence numbers that passed 2^32, and ring sequences that did. */
  sequenceWraps = 0;
  tokenSequenceWraps = 0;
  ringSequenceWraps = 0;
  joins = 0;
  /** Processes that left their group cleanly, and processes that died. */
  leaves = 0;
  deaths = 0;
  messages = 0;
  messageBytes = 0;
  longestMessageBytes = 0;
  /** Multicasts for which there was no room. */
  refusedMessages = 0;
  /** Reloads of the configuration file, and how many of them were refused. */
  reloads = 0;
  refusedReloads = 0;
  /** Scheduled faults, by kind. */
  readonly faults: Partial<Record<FaultKind, number>> = {};
}
