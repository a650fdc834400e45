/** Gateways in front of the bank's three nodes, and remote clients that reach them without a network. */
import { onTestFinished, vi } from "vitest";
import { createHttpHandler, type HttpOptions } from "../src/http/index.ts";
import type { ServiceClient } from "../src/index.ts";
import { createRemoteClient, type RemoteClientOptions } from "../src/remote/index.ts";
import { type BankOptions, BankRing, type Teller, turns } from "./bank-ring.ts";

export const OPERATIONS = ["add", "withdraw", "custom", "all", "echo", "inspect"] as const;
export type GatewayOptions = Partial<HttpOptions<(typeof OPERATIONS)[number]>>;
type Handler = (request: Request) => Promise<Response>;
/** What the network does with a request. `deliver` passes a copy of it to the gateway, which sees no disconnect. */
export type Route = (deliver: () => Promise<Response>, request: Request) => Promise<Response>;

const fetchError = (cause: object) => new TypeError("fetch failed", { cause });

export const ROUTES = {
  works: (deliver) => deliver(),
  refuses: () => Promise.reject(fetchError({ code: "ECONNREFUSED", syscall: "connect" })),
  hangs: () => Promise.withResolvers<Response>().promise,
  losesRequest: () => Promise.reject(fetchError({ code: "ECONNRESET", syscall: "read" })),
  losesResponse: (deliver) => deliver().then(() => Promise.reject(fetchError({ code: "UND_ERR_SOCKET" }))),
  answers502: (deliver) => deliver().then(() => new Response("Bad Gateway", { status: 502 })),
  answersForeignJson: (deliver) => deliver().then(() => Response.json({ result: [7] })),
  cutsBody: (deliver) =>
    deliver().then(async (response) => new Response((await response.text()).slice(0, -1), response)),
} satisfies Record<string, Route>;

export class Gateways {
  readonly ring: BankRing;
  readonly handlers: Handler[];
  readonly routes: Route[] = [ROUTES.works, ROUTES.works, ROUTES.works];
  /** The index of the gateway of each request that a remote client has made. */
  readonly requested: number[] = [];
  /** What the gateways have passed to `onError`. */
  readonly errors: unknown[] = [];

  constructor(bank: BankOptions = {}, options: GatewayOptions = {}) {
    this.ring = BankRing.of(bank);
    this.handlers = this.ring.nodeIds.map((nodeId) => this.handlerOf(this.ring.teller(nodeId), options));
  }

  handlerOf(teller: Teller, options: GatewayOptions = {}): Handler {
    return createHttpHandler(teller, {
      operations: OPERATIONS,
      authorize: ({ headers }) => headers.get("authorization") ?? "ann",
      onError: (error) => this.errors.push(error),
      ...options,
    });
  }

  /** Sends plain JSON to the first gateway. */
  async post(operation: string, body: RequestInit["body"], headers = {}, init: RequestInit = {}) {
    const response = await this.handlers[0]!(
      new Request(`http://g0.test/bank/${operation}`, {
        method: "POST",
        headers: { "content-type": "application/json", ...headers },
        ...(body !== undefined && { body, duplex: "half" }),
        ...init,
      }),
    );
    return { status: response.status, ...((await response.json()) as { result?: unknown; error?: unknown }) };
  }

  client(options: Partial<RemoteClientOptions> = {}) {
    return createRemoteClient<ServiceClient<Teller>>({
      urls: this.handlers.map((_, index) => `http://g${index}.test/bank/`),
      fetch: (url, init) => {
        const index = Number(new URL(url).hostname[1]);
        this.requested.push(index);
        const deliver = () => this.handlers[index]!(new Request(url, { ...init, signal: null }));
        return this.routes[index]!(deliver, new Request(url, init));
      },
      ...options,
    });
  }

  lines(): Promise<unknown[]> {
    return this.ring.teller(3).all();
  }
}

/** Replaces the clocks of the gateways and the clients. The returned function lets time pass. */
export function useVirtualTime(): (ms: number, steps?: number) => Promise<void> {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  return async (ms, steps = 1) => {
    await turns();
    for (let step = 0; step < steps; step++) {
      vi.advanceTimersByTime(ms / steps);
      await turns();
    }
  };
}
