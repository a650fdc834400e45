import { connect } from "node:net";

/** The errors of `connect` that mean that no process is listening. */
const NOBODY = new Set(["ECONNREFUSED", "ENOENT", "ENOTDIR"]);

/**
 * Whether a process listens on an address from `serviceAddress`. The result is also true when this user is denied
 * access, because the address is unavailable in that case too.
 */
export function isAddressServed(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect({ path: address });
    probe.once("connect", () => {
      probe.destroy();
      resolve(true);
    });
    probe.once("error", ({ code }: NodeJS.ErrnoException) => resolve(!NOBODY.has(code ?? "")));
  });
}
