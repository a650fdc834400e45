import { CodecError, struct, u32 } from "@corosync/codec";

const ADDRESS_BYTES = 16;
const ADDRESSES_AT = 32;

/** Address families as the protocol numbers them, whatever this machine calls them. */
export const ADDRESS_FAMILY = { ipv4: 2, ipv6: 10 } as const;

/** The addresses of a node, one for each link. */
export interface NodeAddresses {
  readonly family: "ipv4" | "ipv6";
  /** The addresses in binary form: 4 bytes each for IPv4, or 16 bytes each for IPv6. */
  readonly addresses: readonly Uint8Array[];
}

const addressesHeader = struct("cfg get_node_addrs response", ADDRESSES_AT, {
  family: [24, u32],
  count: [28, u32],
});

/** The length of the response to a refused request, whose fields are all zero. */
export const NO_ADDRESSES_RESPONSE_BYTES = ADDRESSES_AT;

/** Length of the response with that many addresses. */
export function nodeAddressesLength(count: number): number {
  return ADDRESSES_AT + count * ADDRESS_BYTES;
}

/** Writes everything but the header, which it clears. */
export function writeNodeAddresses(response: Uint8Array, { family, addresses }: NodeAddresses): void {
  response.fill(0);
  addressesHeader.encodeInto({ family: ADDRESS_FAMILY[family], count: addresses.length }, response);
  addresses.forEach((address, i) => {
    response.set(address, nodeAddressesLength(i));
  });
}

/** @throws CodecError if the count exceeds the addresses in the response, or their family is unknown */
export function decodeNodeAddresses(response: Uint8Array): NodeAddresses {
  const { family, count } = addressesHeader.decode(response);
  if (family !== ADDRESS_FAMILY.ipv4 && family !== ADDRESS_FAMILY.ipv6)
    throw new CodecError("cfg get_node_addrs response", "family", `${family} is neither 2 nor 10`);
  if (nodeAddressesLength(count) > response.length)
    throw new CodecError("cfg get_node_addrs response", "count", `${count} in ${response.length} bytes`);
  const bytes = family === ADDRESS_FAMILY.ipv4 ? 4 : 16;
  const at = (i: number) => nodeAddressesLength(i);
  return {
    family: bytes === 4 ? "ipv4" : "ipv6",
    addresses: Array.from({ length: count }, (_, i) => response.slice(at(i), at(i) + bytes)),
  };
}
