import { type RequestHandler, responseHeader } from "@corosync/engine";
import { encodeBareRequest, writeResponseHeader } from "@corosync/engine/internal";
import type { TotalOrderBus } from "@corosync/engine/testing";
import type { ServerConnection } from "@corosync/ipc";
import { expect, it } from "vitest";
import { BusCluster } from "./bus-cluster.ts";
import { silentService } from "./cpg-cluster.ts";

const RESPONSE_ID = 0;
const EVENT_IDS = [1, 2];

// The ids of the requests
const ANSWERED = 0;
const WITH_TWO_EVENTS = 1;
const DEFERRED_ONCE = 2;
const UNKNOWN = 3;

function answer(connection: ServerConnection): "done" {
  writeResponseHeader(connection.respond(responseHeader.size), RESPONSE_ID, null);
  return "done";
}

function requestHandlers(bus: TotalOrderBus): RequestHandler[] {
  let room = false;
  const handlers: RequestHandler["handle"][] = [];
  handlers[ANSWERED] = answer;
  handlers[WITH_TWO_EVENTS] = (connection) => {
    for (const id of EVENT_IDS) writeResponseHeader(connection.event(responseHeader.size), id, null);
    return answer(connection);
  };
  handlers[DEFERRED_ONCE] = (connection) => {
    if (room) return answer(connection);
    room = true;
    // The token that triggers the retry must not arrive before the request has been deferred.
    queueMicrotask(() => bus.settle());
    return "later";
  };
  return handlers.map((handle) => ({ flowControl: false, handle }));
}

/** The counters of `stats.ipcs` of a client that made this one request. */
async function countersAfter(request: number) {
  const cluster = new BusCluster();
  const connections: ServerConnection[] = [];
  cluster.add(1, {
    services: [
      { ...silentService(9, "counted"), ipcName: "counted", requests: requestHandlers(cluster.bus) },
    ],
    clients: { opened: (_service, connection) => connections.push(connection), closed: () => undefined },
  });
  await cluster.serve(1);
  cluster.form([1]);
  const client = await cluster.transport(1, "counted").connect();
  await client.request(encodeBareRequest(request));
  return connections[0]?.counters;
}

it.each([
  { what: "is answered", request: ANSWERED, counted: { events: 0, deferred: 0, invalidRequests: 0 } },
  {
    what: "causes two events",
    request: WITH_TWO_EVENTS,
    counted: { events: 2, eventsDelivered: 2, deferred: 0, invalidRequests: 0 },
  },
  {
    what: "finds no room on the ring at first",
    request: DEFERRED_ONCE,
    counted: { events: 0, deferred: 1, invalidRequests: 0 },
  },
  {
    what: "the service does not have",
    request: UNKNOWN,
    counted: { events: 0, deferred: 0, invalidRequests: 1 },
  },
])("a request that $what is counted as that", async ({ request, counted }) => {
  expect(await countersAfter(request)).toMatchObject({ requests: 1, responses: 1, ...counted });
});
