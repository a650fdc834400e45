import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { serveWithinLimits } from "./request-limits.ts";

const GET = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";

/** Connects to a new server. `received` has all that the server has sent. */
async function connected(serve: RequestListener) {
  const server = createServer();
  serveWithinLimits(server, serve);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const client = { socket, received: "", closed: new Promise((resolve) => socket.on("close", resolve)) };
  socket.on("error", () => undefined).on("data", (chunk) => (client.received += chunk));
  return client;
}

it("starts no more than 16 of the requests that a client sends without waiting", async () => {
  let started = 0;
  const client = await connected(() => started++);
  client.socket.write(GET.repeat(300));
  await client.closed;
  expect(started).toBe(16);
  expect(client.received).toMatch(/^HTTP.1.1 429 .*limit of 16 unanswered requests/s);
});

it("does not count the requests that have been answered", async () => {
  const client = await connected((_, response) => response.end("done"));
  for (const count of [16, 32, 48]) {
    client.socket.write(GET.repeat(16));
    await waitFor(() => expect(client.received.match(/done/g)).toHaveLength(count));
  }
});

it.each([
  ["header", `Cookie: ${"x".repeat(20_000)}\r\n\r\n`, /^HTTP.1.1 431 .*the limit is 16384 bytes/s],
  [
    "body",
    `Content-Length: 999999\r\n\r\n${"x".repeat(20_000)}`,
    /^HTTP.1.1 413 .*the limit is 16384 bytes/s,
  ],
  ["syntax", "no colon\r\n\r\n", /^HTTP.1.1 400 /],
])("says why it refuses a request's %s", async (_, rest, answer) => {
  const client = await connected(() => undefined);
  client.socket.write(`POST / HTTP/1.1\r\nHost: localhost\r\n${rest}`);
  await client.closed;
  expect(client.received).toMatch(answer);
});
