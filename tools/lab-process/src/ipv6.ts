import { networkInterfaces } from "node:os";

/**
 * Skips the running test, with the reason, if it cannot bind a socket to `::1`. Many containers have no IPv6.
 * @param skip the function of that name in the test's context
 */
export function skipWithoutIpv6(skip: (reason: string) => void): void {
  const addresses = Object.values(networkInterfaces()).flat();
  if (!addresses.some((own) => own?.address === "::1")) skip("this host has no IPv6 loopback address (::1)");
}
