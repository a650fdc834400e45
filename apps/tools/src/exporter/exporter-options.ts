import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { isLoopback } from "./access.ts";
import type { RemoteAccess } from "./corosync-exporter.ts";

export const USAGE = `Usage: corosync-exporter [--listen ADDRESS:PORT] [--ui] [--json]

Serves the state of this node's Corosync daemon to Prometheus, at /metrics, and
with --ui as a web page.

  -l, --listen ADDRESS:PORT  where to listen (default: 127.0.0.1:9665; all addresses: [::]:9665)
      --ui                   also serve the cluster's web page at /
      --tls-cert FILE        certificate for HTTPS, as PEM
      --tls-key FILE         private key for HTTPS, as PEM
      --token-file FILE      file with the token that every request must present
      --json                 print the URLs as one line of JSON
  -h, --help                 print this help

Serving the page to other machines requires --tls-cert, --tls-key and --token-file.
`;

/** Shorter tokens can be guessed. */
const TOKEN_MIN_LENGTH = 16;

/** The settings from the command line. */
export interface ExporterSettings {
  readonly host: string;
  readonly port: number;
  readonly page: boolean;
  readonly remote: RemoteAccess | null;
}

/**
 * Reads the command line, and the files that it names.
 * @returns null for `--help`
 * @throws Error that says what is wrong
 */
export function readExporterOptions(args: readonly string[]): ExporterSettings | null {
  const { values } = parseArgs({
    args: [...args],
    options: {
      listen: { type: "string", short: "l", default: "127.0.0.1:9665" },
      ui: { type: "boolean", default: false },
      "tls-cert": { type: "string" },
      "tls-key": { type: "string" },
      "token-file": { type: "string" },
      json: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return null;
  const { listen, ui: page, "tls-cert": cert, "tls-key": key, "token-file": tokenFile } = values;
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
        `${listen} is reachable from other machines, so --ui requires --tls-cert, --tls-key and --token-file. Add them, or listen on 127.0.0.1`,
      );
    return { host, port, page, remote: null };
  }
  if (cert === undefined || key === undefined || tokenFile === undefined)
    throw new Error("--tls-cert, --tls-key and --token-file must be given together");
  const token = readFileSync(tokenFile, "utf8").trim();
  if (token.length < TOKEN_MIN_LENGTH)
    throw new Error(
      `${tokenFile}: the token must have at least ${TOKEN_MIN_LENGTH} characters, but has ${token.length}`,
    );
  return { host, port, page, remote: { cert: readFileSync(cert), key: readFileSync(key), token } };
}
