import type { Command } from "@commander-js/extra-typings";
import { invisibleCharacter, overLimit, savedText, strerror } from "@corosync/support";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { readBoundedSync } from "@corosync/support/system";
import { isLoopback } from "./access.ts";
import type { RemoteAccess } from "./corosync-exporter.ts";

/** Shorter tokens can be guessed. */
const TOKEN_MIN_LENGTH = 16;
/** The token must fit into the headers of a request, also in base64. */
const TOKEN_MAX_BYTES = 8192;

/** The settings from the command line. */
export interface ExporterSettings {
  readonly host: string;
  readonly port: number;
  readonly page: boolean;
  readonly remote: RemoteAccess | null;
}

/**
 * Reads the command line, and the files that it names.
 * @throws Error that says what is wrong
 */
export function readExporterOptions(command: Command, args: readonly string[]): ExporterSettings {
  const {
    listen,
    ui: page = false,
    tlsCert: cert,
    tlsKey: key,
    tokenFile,
  } = command
    .description("Serves the state of this node's Corosync daemon to Prometheus, at /metrics.")
    .option(
      "-l, --listen <address:port>",
      "the address and port to listen on; [::]:9665 means all addresses",
      "127.0.0.1:9665",
    )
    .option(
      "--ui",
      "also serve the cluster's web page at /; serving it to other machines requires --tls-cert, --tls-key and --token-file",
    )
    .option("--tls-cert <file>", "certificate for HTTPS, as PEM")
    .option("--tls-key <file>", "private key for HTTPS, as PEM")
    .option("--token-file <file>", "file with the token that every request must present")
    .option("--json", "print the URLs as one line of JSON")
    .parse(args, { from: "user" })
    .opts();
  if (!/^(\[[^\]]+\]|[^:]+):\d+$/.test(listen) || !URL.canParse(`http://${listen}`))
    throw new Error(`--listen must be ADDRESS:PORT, but is "${listen}"`);
  const address = new URL(`http://${listen}`);
  const host = address.hostname.replace(/^\[|\]$/g, "");
  // URL omits port 80, the default for http.
  const port = Number(address.port || 80);
  const given = [cert, key, tokenFile].filter((file) => file !== undefined);
  if (given.length === 0) {
    if (page && !isLoopback(host))
      throw new Error(
        `${listen} is reachable from other machines, so --ui requires --tls-cert, --tls-key and --token-file. Add these options, or listen on 127.0.0.1`,
      );
    return { host, port, page, remote: null };
  }
  if (cert === undefined || key === undefined || tokenFile === undefined)
    throw new Error("--tls-cert, --tls-key and --token-file must be given together");
  const token = readText(tokenFile).trim();
  const character = invisibleCharacter(token);
  if (character !== null)
    throw new Error(`${tokenFile}: the token contains ${character}. Remove that character`);
  if (token.length < TOKEN_MIN_LENGTH)
    throw new Error(
      `${tokenFile}: the token must have at least ${TOKEN_MIN_LENGTH} characters, but has ${token.length}`,
    );
  if (Buffer.byteLength(token) > TOKEN_MAX_BYTES)
    throw new Error(`${tokenFile}: ${overLimit("the token", Buffer.byteLength(token), TOKEN_MAX_BYTES)}`);
  return {
    host,
    port,
    page,
    remote: { cert: Buffer.from(readText(cert)), key: Buffer.from(readText(key)), token },
  };
}

function readText(path: string): string {
  let bytes: Buffer;
  try {
    bytes = readBoundedSync(path, MAX_SMALL_FILE_BYTES);
  } catch (cause) {
    throw new Error(`Cannot read ${path}: ${strerror(cause)}`, { cause });
  }
  return savedText(path, bytes);
}
