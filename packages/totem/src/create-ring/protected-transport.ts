import { isIP } from "node:net";
import type { CryptoLibrary } from "@corosync/crypto";
import { CRYPTO_LIBRARIES, checkSecrets, secretEnvelope } from "@corosync/crypto/internal";
import { SYSTEM_DEFAULTS } from "@corosync/support/defaults";
import type { OpenTransport } from "../transport/transport.ts";

/** The options of `createRing` that decide how packets are protected. */
interface ProtectionOptions {
  readonly transport: OpenTransport;
  readonly secret?: string | readonly string[] | undefined;
  readonly insecure?: boolean;
  readonly cryptoLibrary?: CryptoLibrary;
}

/**
 * Gives the transport an envelope for the secret. Opening fails if the transport does not take it, or if it would send
 * unprotected packets to other machines without `insecure`.
 * @param undecryptable as in `TransportInput`
 * @throws TypeError or RangeError for an invalid option
 */
export function protectedTransport(
  options: ProtectionOptions,
  undecryptable: (address: string) => void,
): OpenTransport {
  const { transport: open, secret, insecure, cryptoLibrary = SYSTEM_DEFAULTS.crypto_library } = options;
  if (insecure === true) {
    // This throws if there is a secret as well.
    checkSecrets(secret, insecure);
    return (input) => open({ ...input, undecryptable });
  }
  // A secret that is present but undefined, as from an unset environment variable, must go on to be refused.
  if (!("secret" in options)) return (input) => open({ ...input, undecryptable, checkUnprotected });
  if (!Object.hasOwn(CRYPTO_LIBRARIES, cryptoLibrary))
    throw new RangeError(`cryptoLibrary must be "openssl" or "noble", but is "${cryptoLibrary}"`);
  const secrets = checkSecrets(secret, false);
  return async (input) => {
    let isTaken = false;
    const transport = await open({
      ...input,
      undecryptable,
      envelope: (format) => {
        isTaken = true;
        return secretEnvelope(secrets, format, cryptoLibrary);
      },
    });
    if (isTaken) return transport;
    await transport.close();
    throw new TypeError(
      "secret: the transport does not use the secret. Remove the envelope option from the transport's settings. A custom transport must call input.envelope.",
    );
  };
}

/** Text that is no address is left to the transport, whose error says so. */
function checkUnprotected(addresses: readonly (string | null)[]): void {
  const exposed = addresses.find(
    (one) => one !== null && isIP(one) !== 0 && !one.startsWith("127.") && one !== "::1",
  );
  if (exposed === undefined) return;
  throw new TypeError(
    `secret: is missing, so anyone who can reach ${exposed} could read and forge messages. Generate a secret with "openssl rand -hex 32", and give the same secret to all members. To run without a secret, pass insecure: true.`,
  );
}
