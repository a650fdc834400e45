import { resolve } from "node:path";
import { type AuthkeyFile, type Configuration, readAuthkey } from "@corosync/config";
import { parseIpAddress } from "@corosync/config/internal";
import { AuthkeyError } from "@corosync/crypto";
import { type NodeConfiguration, nodeConfiguration } from "@corosync/executive/internal";
import { SCTP_UNSUPPORTED } from "../config-check/start-faults.ts";
import { DaemonExit, EXIT } from "../exit.ts";

/** The configuration of a daemon's node, which always comes from a file. */
export type NodeSettings = NodeConfiguration & { readonly file: Configuration };

/**
 * Derives the node's configuration from the file, and reads the key.
 *
 * @param warn receives problems that do not prevent the daemon from starting
 * @throws DaemonExit 8 when the configuration asks for an unsupported feature, or the key cannot be read
 */
export function nodeSettings(file: Configuration, warn: (text: string) => void): NodeSettings {
  if (parseIpAddress(file.wantedBindAddress ?? "") === null) {
    throw new DaemonExit(EXIT.configuration, "This node has no address: set its ring0_addr in the nodelist.");
  }
  if (file.transport === "knet" && file.links.some(({ knet }) => knet.transport === "sctp"))
    throw new DaemonExit(EXIT.configuration, SCTP_UNSUPPORTED);
  // The path must be absolute, because the daemon changes into this directory.
  const system = { ...file.system, stateDirectory: resolve(file.system.stateDirectory) };
  try {
    return nodeConfiguration({ ...file, system }, readKeyFile, warn);
  } catch (error) {
    if (!(error instanceof AuthkeyError)) throw error;
    throw new DaemonExit(EXIT.configuration, error.message, { cause: error });
  }
}

/** Reads a key file, whose path may be relative to the state directory. @throws AuthkeyError */
export function readKeyFile(path: string, stateDirectory: string): AuthkeyFile {
  return readAuthkey(resolve(stateDirectory, path));
}
