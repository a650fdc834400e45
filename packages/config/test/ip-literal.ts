import { type IpAddress, parseIpAddress } from "../src/evaluation/addresses/ip-address.ts";

/** Parses a numeric address that a test spells out. @throws Error if it is mistyped */
export function address(text: string): IpAddress {
  const parsed = parseIpAddress(text);
  if (parsed === null) throw new Error(`not an address: ${text}`);
  return parsed;
}
