/** Checks the arguments of `ServiceHost.multicast`, so that the executive and a `TestNode` accept the same ones. */
import { ByteSpan } from "@corosync/codec";
import { requestHeader } from "./message-header.ts";

/** @throws RangeError if `header` has no room for the fields that the host fills in; TypeError if it is not bytes */
export function headerSpanOf(header: Uint8Array | ByteSpan): ByteSpan {
  const span = spanOf(header, "header");
  if (span.length < requestHeader.size)
    throw new RangeError(
      `the header of a multicast must begin with ${requestHeader.size} bytes for the host to fill in, but has ${span.length} bytes`,
    );
  return span;
}

/** @throws TypeError if `payload` is not bytes */
export function payloadSpanOf(payload: Uint8Array | ByteSpan | undefined): ByteSpan | undefined {
  return payload === undefined ? undefined : spanOf(payload, "payload");
}

function spanOf(bytes: Uint8Array | ByteSpan, name: string): ByteSpan {
  // A bundled engine has its own copy of the class `ByteSpan`, so `instanceof` would not recognize its spans.
  if (typeof (bytes as ByteSpan | null)?.setI32 === "function") return bytes as ByteSpan;
  if (bytes instanceof Uint8Array) return new ByteSpan(bytes);
  throw new TypeError(`the ${name} of a multicast must be a Uint8Array or a ByteSpan`);
}
