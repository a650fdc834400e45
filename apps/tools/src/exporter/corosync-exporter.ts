import {
  createServer as createHttpServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { Cluster } from "@corosync/client";
import { readNodeStatus, readQuarantines } from "@corosync/client/internal";
import { pageFiles } from "../page-files.ts";
import { hasToken, namesLoopback } from "./access.ts";
import { DaemonConnection } from "./daemon-connection.ts";
import { metricsText } from "./metrics.ts";
import { PageFeed } from "./page-feed.ts";
import { serveWithinLimits } from "./request-limits.ts";
import { RingWatch } from "./ring-watch.ts";
import { readVoteSituation } from "./vote-situation.ts";
import { forecast, readRings, WhatIfError } from "./what-if.ts";

/** The default timeout for the daemon's answers. */
const DEFAULT_TIMEOUT_MS = 5000;

/** The TLS and authentication settings for access from other machines. */
export interface RemoteAccess {
  /** The server's TLS certificate, in PEM format. */
  readonly cert: Buffer;
  /** The private key of the certificate, in PEM format. */
  readonly key: Buffer;
  /**
   * The secret that every request must present, either as a bearer token or as the password of HTTP basic
   * authentication with any user name.
   */
  readonly token: string;
}

export interface ExporterOptions {
  /**
   * Connects to the Corosync daemon on this host. The exporter calls this function again after it has lost the
   * connection.
   */
  readonly connect: (signal: AbortSignal) => Promise<Cluster>;
  /**
   * Called with a line to log when the daemon stops responding, when the daemon responds again, and when the exporter
   * has an internal error.
   */
  readonly log: (line: string) => void;
  /** How long to wait for the daemon to respond, in milliseconds. Defaults to 5000. */
  readonly timeoutMs?: number;
  /** Whether to serve the cluster's web page under `/`, in addition to the metrics. Defaults to false. */
  readonly page?: boolean;
  /**
   * Enables HTTPS, and requires a token in every request. If this option is null or omitted, the exporter uses plain
   * HTTP, and serves the web page only to requests that are addressed to `localhost` or a loopback address.
   */
  readonly remote?: RemoteAccess | null;
}

type Answer = (response: ServerResponse, query: URLSearchParams) => Promise<void> | void;

/**
 * Creates an HTTP server that serves this node's Prometheus metrics under `/metrics` and, if `options.page` is set, the
 * cluster's web page under `/`. The server is not listening yet; call its `listen` method.
 *
 * Concurrent requests share one query to the daemon. While the daemon is not responding, the metrics report
 * `corosync_up 0`.
 *
 * @example
 * ```ts
 * import { connect } from "@corosync/client";
 * import { createExporter } from "@corosync/tools";
 *
 * const server = createExporter({ connect: (signal) => connect({ signal }), log: console.error });
 * server.listen(9665, "127.0.0.1");
 * ```
 */
export function createExporter(options: ExporterOptions): Server {
  const { connect, log, timeoutMs = DEFAULT_TIMEOUT_MS, page = false, remote = null } = options;
  const ring = new RingWatch(Date.now);
  const connected = (cluster: Cluster, signal: AbortSignal) => ring.follow(cluster, signal);
  const connection = new DaemonConnection({ connect, log, timeoutMs, connected });
  const readState = shared(() =>
    connection.ask((cluster, signal) => readNodeStatus(cluster, signal, ring.present ?? undefined)),
  );
  const readMetrics = shared(async () => Buffer.from(await metricsText(await readState())));
  const answers = new Map<string, Answer>();
  answers.set("/metrics", async (response) => {
    const text = await readMetrics();
    response.writeHead(200, { "content-type": "text/plain; version=0.0.4; charset=utf-8" }).end(text);
  });
  let feed: PageFeed | null = null;
  if (page) {
    feed = new PageFeed(connection, ring, readState);
    addPage(answers, { connection, ring, feed });
  } else
    answers.set("/", (response) => {
      response.writeHead(200, TEXT).end("The metrics of this Corosync node are at /metrics.\n");
    });

  const serve = async (request: IncomingMessage, response: ServerResponse) => {
    const [path = "", query] = (request.url ?? "").split("?", 2);
    const answer = answers.get(path);
    if (remote !== null && !hasToken(request, remote.token))
      response
        .writeHead(401, { ...TEXT, "www-authenticate": 'Basic realm="Corosync", charset="UTF-8"' })
        .end("Unauthorized. Use the exporter's token as the password.\n");
    else if (page && remote === null && path !== "/metrics" && !namesLoopback(request))
      response
        .writeHead(421, TEXT)
        .end("This page is only served to localhost. Use localhost as the host name in the URL.\n");
    else if (answer === undefined) response.writeHead(404, TEXT).end("Not found.\n");
    else
      try {
        await answer(response, new URLSearchParams(query));
      } catch (error) {
        log(`Request for ${path} failed: ${(error as Error).stack}`);
        if (!response.headersSent) response.writeHead(500, TEXT);
        response.end("Internal error. See the exporter's log.\n");
      }
  };
  const server = remote === null ? createHttpServer() : createHttpsServer(remote);
  serveWithinLimits(server, serve);
  server.on("listening", () => {
    feed
      ?.run()
      .catch((error: Error) =>
        log(`The cluster's web page is no longer being updated because of an error: ${error.stack}`),
      );
  });
  server.on("close", () => {
    feed?.close();
    void connection.close();
  });
  return server;
}

/** Returns a function whose callers share the result of the call of `read` that is in progress. */
function shared<T>(read: () => Promise<T>): () => Promise<T> {
  let reading: Promise<T> | null = null;
  return () => {
    reading ??= read().finally(() => {
      reading = null;
    });
    return reading;
  };
}

const TEXT = { "content-type": "text/plain; charset=utf-8" };

interface PageParts {
  readonly connection: DaemonConnection;
  readonly ring: RingWatch;
  readonly feed: PageFeed;
}

function addPage(answers: Map<string, Answer>, { connection, ring, feed }: PageParts): void {
  for (const { path, type, body } of pageFiles())
    answers.set(path, (response) => {
      response.writeHead(200, { ...PAGE_HEADERS, "content-type": type }).end(body);
    });
  answers.set("/live", async (response) => {
    const event = await feed.eventAfter(response.req.headers["last-event-id"]?.toString());
    response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-store" }).end(event);
  });
  answers.set("/what-if", async (response, query) => {
    const answer = (status: number, value: unknown) =>
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(value));
    const situation = await connection.ask(readVoteSituation);
    if (situation === null)
      return void answer(503, { error: connection.error ?? "votequorum is not running" });
    const quarantines = await connection.ask(({ cmap }, signal) => readQuarantines(cmap, signal));
    try {
      answer(
        200,
        forecast(situation, readRings(situation, query.getAll("ring")), ring.isC, quarantines ?? []),
      );
    } catch (error) {
      if (!(error instanceof WhatIfError)) throw error;
      answer(400, { error: error.message });
    }
  });
}

/** These headers forbid loading resources from other origins and embedding the page in a frame. */
const PAGE_HEADERS = {
  "cache-control": "no-cache",
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};
