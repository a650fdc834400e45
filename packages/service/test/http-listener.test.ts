import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener, request } from "node:http";
import type { AddressInfo } from "node:net";
import { json, text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { createHttpListener } from "../src/http/index.ts";
import { type ServiceClient, TooLargeError } from "../src/index.ts";
import { createRemoteClient } from "../src/remote/index.ts";
import { BankRing, outcomeOf, type Teller, turns, unite } from "./bank-ring.ts";
import type { GatewayOptions } from "./gateways.ts";

async function listen(listener: RequestListener) {
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

const listenerOf = (ring: BankRing, options: GatewayOptions = {}) =>
  createHttpListener(ring.teller(1), { operations: ["add", "all"], authorize: () => "ann", ...options });
const clientOf = (...urls: string[]) =>
  createRemoteClient<ServiceClient<Teller>>({ urls, headers: { authorization: "ann" } });
const post = (url: string, headers = {}) =>
  request(url, { method: "POST", headers: { "content-type": "application/json", ...headers } });

it("serves a remote client, which knows that a refused connection has run nothing", async () => {
  const seen: unknown[] = [];
  const authorize = ({ url, headers }: Request) => seen.push(url) > 0 && headers.get("authorization");
  const { url } = await listen(listenerOf(BankRing.of({ merge: unite }), { authorize }));
  // A port that is in use as the local end of a connection has no listener, and no other test can take it.
  const holder = post((await listen(() => undefined)).url).on("error", () => undefined);
  const [socket] = await once(holder, "socket");
  await once(socket, "connect");
  const bank = clientOf(`http://127.0.0.1:${socket.localPort}`, `${url}/bank?v=1`);
  expect(await bank.add(new Map([["é", 1n]]))).toBe(1);
  expect(await bank.all()).toEqual([new Map([["é", 1n]])]);
  expect(seen).toEqual([`${url}/bank/add?v=1`, `${url}/bank/all?v=1`]);
});

it("delivers the refusal of a large body, and keeps serving", async () => {
  const { url } = await listen(listenerOf(BankRing.of(), { maxRequestBytes: 1000 }));
  expect(await outcomeOf(clientOf(url).add("x".repeat(5_000_000)))).toBeInstanceOf(TooLargeError);
  const chunked = post(`${url}/add`);
  chunked.write(" ".repeat(2000));
  const [response] = (await once(chunked, "response")) as [IncomingMessage];
  expect(response.statusCode).toBe(413);
  await once(chunked.end(" ".repeat(20_000_000)), "finish");
  expect(await clientOf(url).add("a")).toBe(1);
});

it("never runs the waiting command of a caller that has disconnected", async () => {
  const ring = BankRing.of();
  ring.form(1);
  const authorized = Promise.withResolvers<void>();
  const authorize = () => {
    authorized.resolve();
    return "ann";
  };
  const { server, url } = await listen(listenerOf(ring, { authorize }));
  const caller = post(`${url}/add`).on("error", () => undefined);
  caller.end("1");
  const [, response] = await once(server, "request");
  await authorized.promise.then(turns);
  caller.destroy();
  await once(response, "close");
  ring.form(1, 2, 3);
  await turns();
  expect(await ring.teller(1).all()).toEqual([]);
});

it.each([
  ["a b", 400],
  ["host/add?", 404],
])("answers the host %j with %i", async (host, status) => {
  const { url } = await listen(listenerOf(BankRing.of()));
  const [response] = await once(post(`${url}/other`, { host }).end("1"), "response");
  expect([response.statusCode, await json(response)]).toMatchObject([
    status,
    { error: { outcome: "notApplied" } },
  ]);
});

it("does not run a command without its argument if a middleware has read the body", async () => {
  const errors: unknown[] = [];
  const listener = listenerOf(BankRing.of(), { onError: (error) => errors.push(error) });
  const { url } = await listen(
    (incoming, outgoing) => void text(incoming).then(() => listener(incoming, outgoing)),
  );
  const [response] = await once(post(`${url}/add`).end("1"), "response");
  expect(response.statusCode).toBe(500);
  expect(String(errors)).toContain("before any body parser");
});
