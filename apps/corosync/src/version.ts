import { readFileSync } from "node:fs";
import { CIPHER_NAMES, HASH_NAMES } from "@corosync/crypto/internal";

/** The release of Corosync whose wire format, files and tools this daemon works with. */
const INTEROP_VERSION = "3.1.7";

const { version: OWN_VERSION } = JSON.parse(
  readFileSync(new URL("../package.json", import.meta.url), "utf8"),
) as { version: string };

/** The version that the daemon logs at startup. */
export const VERSION_TEXT = `${INTEROP_VERSION} (TypeScript ${OWN_VERSION})`;

/** The features of this daemon, listed the way the C daemon lists its build options. */
export const FEATURES = "knet udpu udp stream-ipc json-logging";

/** The output of `corosync -v`; the first line has the form that other programs look for. */
export function versionPage(): string {
  return `Corosync Cluster Engine, version '${INTEROP_VERSION}' (TypeScript ${OWN_VERSION})

Built-in features: ${FEATURES}
Available crypto ciphers: ${CIPHER_NAMES.join(" ")}
Available crypto hashes: ${HASH_NAMES.join(" ")}
`;
}
