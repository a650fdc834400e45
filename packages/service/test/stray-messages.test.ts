// Messages, datagrams and requests that are malformed, or that arrive at the wrong time.
import { expect, it } from "vitest";
import { encodeCall } from "../src/client/call-codec.ts";
import { type Datagram, encodeDatagram } from "../src/protocol/datagrams.ts";
import { REQUEST } from "../src/protocol/requests.ts";
import { connect } from "./direct-calls.ts";
import { JournalRing } from "./journal-ring.ts";

/** Delivers a datagram of the current round from node 2 to node 1. */
function sendDatagram(ring: JournalRing, type: Datagram["type"], incarnation = ring.node(2).random): void {
  const { ring: sequence, round } = ring.messages(1, "announcement").at(-1)!;
  const bytes = encodeDatagram({ type, ring: sequence, round, incarnation, number: 1 });
  ring.node(1).engines[0]!.datagram!(2, bytes);
}

it("a question from an earlier run of a member is not answered", () => {
  const ring = JournalRing.formed();
  ring.sendsDatagrams = true;
  sendDatagram(ring, "question", ring.node(2).random + 1);
  expect(ring.datagrams).toEqual([]);
  sendDatagram(ring, "question");
  expect(ring.datagrams).toMatchObject([{ from: 1, to: 2 }]);
});

it("a report of a stored entry is ignored by a node that does not have the round's state yet", () => {
  const ring = new JournalRing();
  ring.stall(1, "prepare");
  ring.form(1, 2, 3);
  expect(() => sendDatagram(ring, "stored")).not.toThrow();
});

it("a message of another format that follows the synchronization does not change why the service waits", () => {
  const ring = new JournalRing();
  ring.form(1, 2);
  const reason = ring.status(1, "reason");
  ring.node(1).engines[0]!.messageUnreadable!(3, "Node 3 has another format.");
  ring.forge(1, { type: "nextRound" });
  expect([ring.status(1, "state"), ring.status(1, "reason")]).toEqual(["waiting", reason]);
});

it("a call with malformed options is refused", () => {
  const client = connect(JournalRing.formed(), 1);
  expect(() => client.ask(encodeCall(REQUEST.command, "{\nadd 1", "add"))).toThrow("options of a request");
});
