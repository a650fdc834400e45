import { CsError } from "@corosync/engine";
import { exactUtf8, overLimit } from "@corosync/support";
import { DEVICE_NAME_MAX_BYTES } from "../protocol/device-name.ts";

/** Encodes a device name for requests: UTF-8, one character per byte. @throws CsError CS_ERR_INVALID_PARAM */
export function deviceNameToWire(name: string, operation: string): string {
  const bytes = exactUtf8("the device name", name);
  const invalid = (advice: string) => new CsError("CS_ERR_INVALID_PARAM", operation, { advice });
  if (bytes.length > DEVICE_NAME_MAX_BYTES)
    throw invalid(`${overLimit("The device name", bytes.length, DEVICE_NAME_MAX_BYTES)}.`);
  if (bytes.length === 0 || bytes.includes(0))
    throw invalid("The device name must not be empty or contain a NUL.");
  return String.fromCharCode(...bytes);
}

/** Decodes a device name from its wire form. */
export function deviceNameFromWire(name: string): string {
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(
    Uint8Array.from(name, (character) => character.charCodeAt(0)),
  );
}
