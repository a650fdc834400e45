import { BlockList, isIPv6 } from "node:net";
import type { KnetHost } from "../knet-environment.ts";

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet("127.0.0.0", 8);
LOOPBACK.addAddress("::1", "ipv6");

/**
 * Allows clear text only between loopback addresses, or with `insecure`.
 * @param hosts the hosts, with numeric addresses
 * @throws TypeError
 */
export function checkProtection(
  { envelope, insecure }: { readonly envelope?: unknown; readonly insecure?: boolean },
  hosts: readonly KnetHost[],
): void {
  if (envelope && insecure)
    throw new TypeError("insecure: cannot be combined with envelope. Remove one of them.");
  if (envelope || insecure) return;
  const exposed = hosts
    .flatMap(({ addresses }) => addresses)
    .find((address) => address && !LOOPBACK.check(address, isIPv6(address) ? "ipv6" : "ipv4"));
  if (!exposed) return;
  throw new TypeError(
    `envelope: is missing, so anyone who can reach ${exposed} could read and forge messages. Create an envelope with createEnvelope of @corosync/crypto, with the same key on all hosts. To run without an envelope, pass insecure: true.`,
  );
}
