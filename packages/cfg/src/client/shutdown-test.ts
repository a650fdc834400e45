import type { ByteSpan } from "@corosync/codec";
import { responseHeader } from "@corosync/service";
import { EVENT_ID, SHUTDOWN_FLAGS } from "../protocol/message-ids.ts";
import { testShutdownEvent } from "../protocol/requests.ts";

/**
 * How to shut down: `request` asks other programs, which may refuse; `regardless` asks them, but does not
 * wait for their consent; `immediate` does not ask.
 */
export type ShutdownKind = keyof typeof SHUTDOWN_FLAGS;

/** An event that asks this program whether the daemon of this node may shut down. */
export interface ShutdownTest {
  readonly type: "shutdownTest";
  readonly kind: ShutdownKind;
  /**
   * Agrees or refuses. Not answering in time (`cfg.shutdown_timeout`, 5 s) counts as a refusal.
   * @throws CsError CS_ERR_ACCESS if no shutdown request is pending any more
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
