import { struct, u32, u64Bits } from "@corosync/codec";
import { marName } from "./text-fields.ts";

// Messages on the ring (spec services-quorum-cmap-cfg 6.2). The service host fills in the 16-byte header.

/** The sender of a message. `connection` means something to the sending node only. */
const messageSource = struct("message source", 16, { nodeId: [0, u32], connection: [8, u64Bits] });

/** Ends a node. */
export const killNodeMessage = struct("cfg killnode", 288, { nodeId: [16, u32], reason: [24, marName] });

/** The length of the message that announces the sender's shutdown. It consists of the header only. */
export const SHUTDOWN_MESSAGE_BYTES = 16;

/** Makes every node read its configuration file again. */
export const reloadConfigMessage = struct("cfg reload_config", 32, { source: [16, messageSource] });

/**
 * Announces a phase of a change of key, cipher or hash. `suite` identifies the change by a fingerprint of the new
 * settings. It occupies bytes that are padding in C. Because a C node leaves them uninitialized, `suiteCheck` repeats
 * the value with all bits inverted.
 */
export const cryptoReconfigMessage = struct("cfg crypto_reconfig", 24, {
  suiteCheck: [12, u32],
  phase: [16, u32],
  suite: [20, u32],
});

/** Encodes the message in which one of our nodes announces a phase. */
export function cryptoStep(phase: number, suite: number): Uint8Array {
  return cryptoReconfigMessage.encode({ phase, suite, suiteCheck: ~suite >>> 0 });
}

/** Returns the fingerprint in a message, or null if it came from a C node, which sends none. */
export function announcedSuite({ suite, suiteCheck }: { suite: number; suiteCheck: number }): number | null {
  return suiteCheck === ~suite >>> 0 ? suite : null;
}
