import type { ByteSpan } from "@corosync/codec";
import { responseHeader } from "@corosync/engine";
import { EVENT_ID, SHUTDOWN_FLAGS } from "../protocol/message-ids.ts";
import { testShutdownEvent } from "../protocol/requests.ts";

/**
 * How a shutdown treats the programs that track shutdowns:
 *
 * - `request` asks the programs, and any of them may refuse the shutdown.
 * - `regardless` asks the programs and waits for their answers or the timeout, but shuts down even if they refuse.
 * - `immediate` shuts down without asking.
 */
export type ShutdownKind = keyof typeof SHUTDOWN_FLAGS;

/** An event that asks this program whether the daemon of this node may shut down. */
export interface ShutdownTest {
  readonly type: "shutdownTest";
  readonly kind: ShutdownKind;
  /**
   * Answers the request: true agrees to the shutdown, and false refuses it. If the program does not answer within
   * `cfg.shutdown_timeout` (5 s by default), that counts as a refusal.
   *
   * @throws CsError CS_ERR_ACCESS if the shutdown request is no longer pending
   */
  reply(agree: boolean, signal?: AbortSignal): Promise<void>;
}

/** Returns the kind of shutdown in a test-shutdown event, or null for any other event. @throws CodecError */
export function shutdownTestKind(event: ByteSpan): ShutdownKind | null {
  const bytes = event.subarray();
  if (responseHeader.decode(bytes).id !== EVENT_ID.testShutdown) return null;
  const { flags } = testShutdownEvent.decode(bytes);
  if (flags === SHUTDOWN_FLAGS.regardless) return "regardless";
  return flags === SHUTDOWN_FLAGS.immediate ? "immediate" : "request";
}
