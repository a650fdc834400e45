import { BlockList, isIP, isIPv6 } from "node:net";
import type { CryptoLibrary } from "@corosync/crypto";
import { CRYPTO_LIBRARIES, checkSecrets, secretEnvelope } from "@corosync/crypto/internal";
import { secretWarnings } from "@corosync/support";
import { SYSTEM_DEFAULTS } from "@corosync/support/defaults";
import { loadPacketCalls } from "../transport/packet-path.ts";
import type { Member, OpenTransport, Transport, TransportInput } from "../transport/transport.ts";
import { emitClusterWarning } from "./sender-warnings.ts";

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet("127.0.0.0", 8);
LOOPBACK.addAddress("::1", "ipv6");

const DECLARE_ADVICE =
  "A custom transport that protects its packets itself must call input.declareProtected.";

/** The options of `createRing` and `openCluster` that decide how packets are protected. */
interface ProtectionOptions {
  readonly transport: OpenTransport;
  readonly secret?: string | readonly string[] | undefined;
  readonly insecure?: boolean;
  readonly cryptoLibrary?: CryptoLibrary;
}

/**
 * Gives the transport an envelope for the secret. Opening fails if the transport does not take it, or if it would send
 * unprotected packets to other machines without `insecure`. So does a later change of the member list.
 * @param onUndecryptable called in addition to `TransportInput.undecryptable`
 * @throws TypeError or RangeError for an invalid option
 */
export function protectedTransport(
  options: ProtectionOptions,
  onUndecryptable: (address: string) => void,
): OpenTransport {
  const { secret, insecure, cryptoLibrary = SYSTEM_DEFAULTS.crypto_library } = options;
  const open: OpenTransport = (input) =>
    options.transport({
      ...input,
      undecryptable: (address) => {
        input.undecryptable?.(address);
        onUndecryptable(address);
      },
    });
  if (insecure === true) {
    // This throws if there is a secret as well.
    checkSecrets(secret, insecure);
    return open;
  }
  // A secret that is present but undefined, as from an unset environment variable, must go on to be refused.
  if (!("secret" in options)) return (input) => openWithoutSecret(open, input);
  if (!Object.hasOwn(CRYPTO_LIBRARIES, cryptoLibrary))
    throw new RangeError(`cryptoLibrary must be "openssl" or "noble", but is "${cryptoLibrary}"`);
  const secrets = checkSecrets(secret, false);
  for (const text of secretWarnings(secrets)) emitClusterWarning(text);
  return async (input) => {
    const { openssl } = await loadPacketCalls();
    let isTaken = false;
    const transport = await open({
      ...input,
      envelope: (format) => {
        isTaken = true;
        return secretEnvelope(secrets, { format, library: cryptoLibrary, openssl });
      },
    });
    if (isTaken) return transport;
    await transport.close();
    throw new TypeError(
      "secret: the transport does not use the secret. Remove the envelope option from the transport's settings. A custom transport must call input.envelope.",
    );
  };
}

/** Opens a transport that has no secret. Unless the transport protects its packets itself, it must stay on loopback. */
async function openWithoutSecret(open: OpenTransport, input: TransportInput): Promise<Transport> {
  let isProtected = false;
  const transport = await open({
    ...input,
    declareProtected: () => {
      isProtected = true;
    },
    checkUnprotected: (addresses) => {
      // Text that is no address is left to the transport, whose error says so.
      const all = [...addresses, ...addressesOf(input.members)];
      const exposed = all.find((one) => one !== null && isIP(one) !== 0 && !isLoopback(one));
      if (exposed) throw new TypeError(missingSecret(exposed));
    },
  });
  if (isProtected) return transport;
  const refusal = refusalOf(input.members);
  if (refusal !== null) {
    await transport.close();
    throw new TypeError(`${refusal} ${DECLARE_ADVICE}`);
  }
  const setMemberList = transport.setMemberList.bind(transport);
  // The object itself is changed, because its users depend on its class.
  transport.setMemberList = async (members) => {
    const refusal = refusalOf(members);
    if (refusal !== null) throw new RangeError(refusal);
    await setMemberList(members);
  };
  return transport;
}

/** Returns why a ring of these members needs a secret, or null if all its addresses are loopback addresses. */
function refusalOf(members: readonly Member[]): string | null {
  const addresses = addressesOf(members);
  // A transport that needs no addresses may send its packets anywhere.
  if (addresses.length === 0) return missingSecret("the transport");
  const exposed = addresses.find((address) => !isLoopback(address));
  return exposed === undefined ? null : missingSecret(exposed);
}

/** A host name stands for its address until it has been resolved. */
function addressesOf(members: readonly Member[]): string[] {
  return members.flatMap(({ addresses, names }) =>
    addresses.flatMap((address, link) => address ?? names?.[link] ?? []),
  );
}

function isLoopback(address: string): boolean {
  return address === "localhost" || LOOPBACK.check(address, isIPv6(address) ? "ipv6" : "ipv4");
}

function missingSecret(exposed: string): string {
  return `secret: is missing, so anyone who can reach ${exposed} could read and forge messages. Generate a secret with "openssl rand -hex 32", and give the same secret to all members. To run without a secret, pass insecure: true.`;
}
