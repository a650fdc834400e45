import { CodecError } from "@corosync/codec";
import type { ServiceHost } from "@corosync/engine";

/**
 * Decodes a message from another node. If it is malformed, logs a warning and returns null.
 * @param subject the kind of message; warnings are limited for each subject and node
 */
export function decodeOrWarn<T>(
  host: ServiceHost,
  subject: string,
  nodeId: number,
  decode: () => T,
): T | null {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    host.logRarely(
      "warning",
      `${subject} ${nodeId}`,
      `Malformed message from node ${nodeId}: ${error.message}`,
    );
    return null;
  }
}
