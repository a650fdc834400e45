import { CodecError } from "@corosync/codec";

/**
 * @param struct the name of the packet type, for the error
 * @throws CodecError if a packet is shorter than its fixed part
 */
export function requireLength(struct: string, length: number, leastBytes: number): void {
  if (length < leastBytes)
    throw new CodecError(struct, "length", `${length} bytes is too short; expected at least ${leastBytes}`);
}
