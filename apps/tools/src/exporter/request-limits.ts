/**
 * Bounds what HTTP clients can make the exporter hold. Node's server limits the size of the headers. But it accepts any
 * number of connections, and it starts every request that a client sends without waiting for an answer (pipelining).
 */
import { maxHeaderSize, type RequestListener, type Server, STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { overLimit } from "@corosync/support";

/** Enough for the scrapers and 40 browsers, each of which opens at most six. */
const CONNECTIONS_MAX = 256;
/** The unanswered requests of one connection. Prometheus and browsers have one. */
const PENDING_REQUESTS_MAX = 16;
/** No request needs a body, so a body is counted and discarded. */
const BODY_MAX_BYTES = 16 * 1024;

/** Passes the server's requests to `serve`, and closes the connections that exceed a limit. */
export function serveWithinLimits(server: Server, serve: RequestListener): void {
  limitConnections(server);
  const pending = new WeakMap<Socket, number>();
  const count = (socket: Socket, step: number) => pending.set(socket, (pending.get(socket) ?? 0) + step);
  server.on("request", (request, response) => {
    const { socket } = request;
    if (pending.get(socket) === PENDING_REQUESTS_MAX)
      refuse(
        socket,
        429,
        `The connection has more than the limit of ${PENDING_REQUESTS_MAX} unanswered requests`,
      );
    // Node also parses the requests that it has read before the connection was closed.
    if (socket.destroyed) return;
    count(socket, 1);
    response.on("close", () => count(socket, -1));
    let bodyBytes = 0;
    request.on("data", ({ length }: Buffer) => {
      bodyBytes += length;
      if (bodyBytes > BODY_MAX_BYTES)
        refuse(socket, 413, overLimit("The request's body", null, BODY_MAX_BYTES));
    });
    serve(request, response);
  });
  server.on("clientError", ({ code }: NodeJS.ErrnoException, socket) => {
    if (code === "HPE_HEADER_OVERFLOW")
      refuse(socket, 431, overLimit("The request's header", null, maxHeaderSize));
    else if (code === "ERR_HTTP_REQUEST_TIMEOUT") refuse(socket, 408, "The request did not arrive in time");
    else if (code?.startsWith("HPE_")) refuse(socket, 400, "The request is not valid HTTP");
    else socket.destroy();
  });
}

/** Closes the oldest connection at the limit. With `maxConnections`, idle peers could keep Prometheus out. */
function limitConnections(server: Server): void {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => {
    sockets.add(socket.on("close", () => sockets.delete(socket)));
    if (sockets.size <= CONNECTIONS_MAX) return;
    const [oldest] = sockets;
    sockets.delete(oldest!.destroy());
  });
}

/** Writes directly to the socket, because an ordinary response would wait for those of the earlier requests. */
function refuse(socket: Duplex, status: number, reason: string): void {
  const body = `${reason}.\n`;
  const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nconnection: close\r\ncontent-type: text/plain`;
  if (socket.writable) socket.write(`${head}\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
  socket.destroy();
}
