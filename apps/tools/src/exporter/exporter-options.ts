import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { isLoopback } from "./access.ts";
import type { RemoteAccess } from "./corosync-exporter.ts";

export const USAGE = `Usage: corosync-exporter [--listen ADDRESS:PORT] [--ui] [--json]

Serves the state of this node's Corosync daemon to Prometheus, at /metrics, and
with --ui to people, as a page.

  -l, --listen ADDRESS:PORT  where; 127.0.0.1:9665 unless given, and [::]:9665 is every address
      --ui                   serve the page of the cluster, too, at /
      --tls-cert FILE        certificate for HTTPS, as PEM
      --tls-key FILE         its key
      --token-file FILE      the password that everybody has to know
      --json                 print the addresses that are served as one line of JSON
  -h, --help                 print this

The page for other machines than this one needs --tls-cert, --tls-key and --token-file.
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
export function readExporterOptions(words: readonly string[]): ExporterSettings | null {
  const { values } = parseArgs({
    args: [...words],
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
    throw new Error(`"${listen}" is no ADDRESS:PORT`);
  const address = new URL(`http://${listen}`);
  const host = address.hostname.replace(/^\[|\]$/g, "");
  // URL omits port 80, the default for http.
  const port = Number(address.port || 80);
  const given = [cert, key, tokenFile].filter((file) => file !== undefined);
  if (given.length === 0) {
    if (page && !isLoopback(host))
      throw new Error(
        `other machines reach ${listen}: the page needs --tls-cert, --tls-key and --token-file there. Without them, listen on 127.0.0.1`,
      );
    return { host, port, page, remote: null };
  }
  if (cert === undefined || key === undefined || tokenFile === undefined)
    throw new Error("--tls-cert, --tls-key and --token-file belong together");
  const token = readFileSync(tokenFile, "utf8").trim();
  if (token.length < TOKEN_MIN_LENGTH)
    throw new Error(`${tokenFile}: a token needs ${TOKEN_MIN_LENGTH} characters or more`);
  return { host, port, page, remote: { cert: readFileSync(cert), key: readFileSync(key), token } };
}
