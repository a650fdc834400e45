/** Calls a service without promises, so that a test can tell at any point whether an answer has arrived. */

import { TestClient } from "@corosync/engine/testing";
import { encodeCall, responseText } from "../src/client/call-codec.ts";
import { formatRequest, REQUEST, type RequestOptions } from "../src/protocol/requests.ts";
import { deserialize, serialize } from "../src/values/state-slices.ts";
import type { JournalRing } from "./journal-ring.ts";

export const UNANSWERED = Symbol("unanswered");
/** The node has left the request in its connection. */
export const POSTPONED = Symbol("postponed");
/** An argument of about 1 MB. The command `cancel` takes it without changing the state. */
export const MEGABYTE = "x".repeat(1_000_000);

/** Returns the call's result, the error that its client would throw, `UNANSWERED` or `POSTPONED`. */
type Answer = () => unknown;

export const connect = (ring: JournalRing, nodeId: number) => new TestClient(ring.node(nodeId).engines[0]!);

/** Sends a command on a new connection, and settles the ring if its messages flow. */
export function command(ring: JournalRing, nodeId: number, name: string, argument?: unknown): Answer {
  return call(ring, nodeId, encodeCall(REQUEST.command, `\n${name} ${serialize(argument)}`, name));
}

export function query(ring: JournalRing, nodeId: number, name: string, options: RequestOptions = {}): Answer {
  const request = formatRequest({ options, text: `${name} ${serialize(undefined)}` });
  return call(ring, nodeId, encodeCall(REQUEST.query, request, name));
}

/** Subscribes on a node. Returns a function that counts the events `added` which the node has sent since. */
export function countEvents(ring: JournalRing, nodeId: number): () => number {
  const client = connect(ring, nodeId);
  client.ask(encodeCall(REQUEST.subscribe, "", "subscribe"));
  ring.settle();
  return () => client.events.filter((event) => Buffer.from(event.copy()).includes('"added"')).length;
}

function call(ring: JournalRing, nodeId: number, request: Uint8Array): Answer {
  const client = connect(ring, nodeId);
  if (client.ask(request) === "later") return () => POSTPONED;
  if (ring.flows) ring.settle();
  return () => {
    if (client.responses.length === 0) return UNANSWERED;
    try {
      return deserialize(responseText(client.lastResponse(), "call"));
    } catch (error) {
      return error;
    }
  };
}

/** Lets a stalled disk finish its writes. */
export function resumeDisk(ring: JournalRing, nodeId: number): void {
  ring.disk(nodeId).resume();
  ring.settle();
}
