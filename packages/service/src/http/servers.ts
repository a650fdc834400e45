/** Connects a gateway to the two kinds of server. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { whenAborted } from "@corosync/support";
import { Failure } from "./failures.ts";
import { type Answer, answerOf, Gateway } from "./gateway.ts";
import type { HttpOptions, OperationName } from "./options.ts";

const BODY_WAS_READ =
  "The request's body has already been read. Put the service's handler before any body parser.";

/**
 * Turns a service's client into a handler of the Fetch API, which Hono and Next.js accept. The handler answers
 * `POST …/OPERATION` with the argument as JSON, and the calls of `createRemoteClient`. It never rejects.
 *
 * @example
 * ```ts
 * import { connect } from "@corosync/client";
 * import { createHttpHandler } from "@corosync/service/http";
 * import { service } from "jobs";
 *
 * declare function userOfToken(token: string | null): Promise<string | undefined>;
 *
 * const cluster = await connect({ reconnect: true });
 * export const POST = createHttpHandler(cluster.service(service), {
 *   operations: ["add", "free"],
 *   authorize: (request) => userOfToken(request.headers.get("authorization")),
 * });
 * ```
 *
 * @param client the result of `cluster.service`
 * @throws TypeError that names the invalid option
 */
export function createHttpHandler<Client extends object, const Name extends OperationName<Client>>(
  client: Client,
  options: HttpOptions<Name>,
): (request: Request) => Promise<Response> {
  const gateway = new Gateway(client, options);
  return async (request) => {
    const controller = new AbortController();
    const forgetSignal = whenAborted(request.signal, () => controller.abort());
    const openBody = () => {
      if (request.bodyUsed || request.body?.locked) throw new TypeError(BODY_WAS_READ);
      // Some servers close the connection when a body is cancelled, and the refusal would be lost.
      return request.body?.values({ preventCancel: true }) ?? null;
    };
    const { status, headers, text } = await gateway.answer({ request, openBody, controller });
    forgetSignal();
    return new Response(text, { status, headers });
  };
}

/**
 * Does the same as `createHttpHandler`, but returns a listener for `createServer` of `node:http` or `node:https`.
 * `authorize` gets a `Request` with the URL and the headers.
 *
 * @param client the result of `cluster.service`
 * @throws TypeError that names the invalid option
 */
export function createHttpListener<Client extends object, const Name extends OperationName<Client>>(
  client: Client,
  options: HttpOptions<Name>,
): (request: IncomingMessage, response: ServerResponse) => void {
  const gateway = new Gateway(client, options);
  return (incoming, outgoing) => {
    const send = ({ status, headers, text }: Answer) => {
      // The rest of a refused body is discarded. Closing the connection instead could destroy the response.
      incoming.resume();
      if (!outgoing.headersSent)
        outgoing.writeHead(status, { ...headers, "content-length": Buffer.byteLength(text) }).end(text);
    };
    const request = requestOf(incoming);
    if (request === null) {
      send(answerOf(new Failure(400, "Invalid", "The request is malformed."), false));
      return;
    }
    const controller = new AbortController();
    outgoing.on("close", () => outgoing.writableEnded || controller.abort());
    const openBody = () => {
      if (incoming.readableDidRead) throw new TypeError(BODY_WAS_READ);
      return incoming.iterator({ destroyOnReturn: false });
    };
    void gateway.answer({ request, openBody, controller }).then(send);
  };
}

/** Returns null if the Fetch API does not accept the host, the method or a header. */
function requestOf({ method = "", url = "", headers, socket }: IncomingMessage): Request | null {
  try {
    // The header Host must not be able to change the path.
    const { origin } = new URL(
      `${"encrypted" in socket ? "https" : "http"}://${headers.host ?? "localhost"}`,
    );
    const init = { method, headers: headers as Record<string, string> };
    return new Request(url.startsWith("/") ? origin + url : url, init);
  } catch {
    return null;
  }
}
