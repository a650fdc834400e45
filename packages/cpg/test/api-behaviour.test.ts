import { readFileSync } from "node:fs";
import { C_CPG_BEHAVIOUR, CPG_BEHAVIOUR, type CpgBehaviour, protocol } from "@corosync/cpg/internal";
import { encodeRequest } from "@corosync/engine";
import { afterAll, describe, expect, it } from "vitest";
import { CpgNode, type CpgTestClient, nameBytes } from "./cpg-node.ts";
import { BUSY, NOT_EXIST, OK } from "./result-codes.ts";

interface RecordedEvent {
  readonly type: string;
  readonly call?: string;
  readonly rc?: number | null;
}

interface RecordedStep {
  readonly step: string;
  readonly events: Record<string, RecordedEvent[]>;
}

interface Row {
  readonly step: string;
  readonly call: string;
  readonly rc: number | null;
}

const { CPG_NAME_MAX_BYTES, ITERATION_TYPE, REQUEST_ID } = protocol;
const UNKNOWN_ITERATION_TYPE = 7;
const { steps } = JSON.parse(
  readFileSync(new URL("./vectors/api-behaviour.json", import.meta.url), "utf8"),
) as { steps: RecordedStep[] };

const rows: Row[] = [];
for (const { step, events } of steps) {
  for (const { type, call, rc } of Object.values(events).flat()) {
    if (type === "return" && call !== undefined && rc !== undefined) rows.push({ step, call, rc });
  }
}

/** Calls whose result libcpg decides, not the daemon. Our client has a different API for them, or none. */
const IN_LIBRARY = [
  "cpg_model_initialize", // our client has no models or flags to choose
  "cpg_membership_get(list NULL)",
  "cpg_max_atomic_msgsize_get", // MAX_ATOMIC_MESSAGE_BYTES, tested with the client
  "cpg_flow_control_state_get",
  "cpg_dispatch", // our client yields its events from an iterator
  "cpg_mcast_joined(bad handle)",
  "cpg_finalize twice",
  "cpg_iteration_initialize(ONE_GROUP, NULL)",
  "cpg_iteration_initialize(NAME_ONLY, g)",
  "cpg_iteration_finalize(bad handle)", // a handle of the library; the daemon's are in hostile-requests.test.ts
  "cpg_mcast_joined", // libcpg splits a message of 60 MB; the tests of fragments cover its interruption
];

const used = new Set<Row>();

/** The result that C returned for that call in that step. */
function recorded(step: string, call: string): number | null {
  const row = rows.find((one) => one.step.startsWith(step) && one.call === call);
  if (row === undefined) throw new Error(`no row "${call}" in "${step}"`);
  used.add(row);
  return row.rc;
}

function joined(behaviour?: CpgBehaviour): { node: CpgNode; client: CpgTestClient } {
  const node = new CpgNode(behaviour);
  const client = node.client(5);
  client.join("g");
  node.flush();
  return { node, client };
}

function openIteration(client: CpgTestClient, type: number) {
  return client.request(
    encodeRequest(REQUEST_ID.iterationInitialize, protocol.iterationInitializeRequest, { type }),
  );
}

describe("responses match those of C", () => {
  it("for a leave without a join", () => {
    const client = new CpgNode().client(5);
    expect(client.leave("g")).toBe(recorded("fresh", "cpg_leave"));
  });

  it("for a multicast without a join", () => {
    const client = new CpgNode().client(5);
    expect(client.mcast(nameBytes("x"))).toBeNull(); // accepted, then logged and dropped
    expect(recorded("fresh", "cpg_mcast_joined")).toBe(OK);
  });

  it("for the members of an unknown group", () => {
    const client = new CpgNode().client(5);
    const request = encodeRequest(REQUEST_ID.membershipGet, protocol.membershipGetRequest, {
      name: nameBytes("h"),
    });
    expect(client.request(request)).toBe(recorded("fresh", "cpg_membership_get(unknown group) -> 0 members"));
    expect(protocol.decodeMembership(client.lastResponse())).toEqual([]);
  });

  it("for names of every length", () => {
    const node = new CpgNode();
    const request = encodeRequest(REQUEST_ID.join, protocol.joinRequest, {
      name: nameBytes("x"),
      pid: 1,
      flags: 0,
    });
    new DataView(request.buffer).setUint32(protocol.joinRequest.at.name, CPG_NAME_MAX_BYTES + 1, true);
    expect(node.client(1).request(request)).toBe(recorded("join limits", "cpg_join(length 129)"));
    const longestName = "x".repeat(CPG_NAME_MAX_BYTES);
    expect(node.client(2).join(longestName)).toBe(recorded("join limits", "cpg_join(length 128)"));
    expect(node.client(3).join("")).toBe(recorded("join limits", "cpg_join(length 0)"));
  });

  it("for a second join on the same connection", () => {
    const { client } = joined();
    expect(client.join("g")).toBe(recorded("joined to g", "cpg_join(g)"));
    expect(client.join("h")).toBe(recorded("joined to g", "cpg_join(h)"));
  });

  it("for a join on a second connection of the same process", () => {
    const { node } = joined();
    const second = node.client(5);
    expect(second.join("g")).toBe(
      recorded("joined to g", "cpg_join(g) on a second connection of the same pid"),
    );
    expect(second.join("h")).toBe(
      recorded("joined to g", "cpg_join(h) on a second connection of the same pid"),
    );
  });

  const AFTER_LEAVE = "after cpg_leave(g)";

  function clientThatLeft(behaviour: CpgBehaviour): CpgTestClient {
    const { node, client } = joined(behaviour);
    client.leave("g");
    node.flush();
    return client;
  }

  it("after a leave, with C's behaviour", () => {
    const client = clientThatLeft(C_CPG_BEHAVIOUR);
    expect(client.leave("g")).toBe(recorded(AFTER_LEAVE, "cpg_leave"));
    expect(client.join("g")).toBe(recorded(AFTER_LEAVE, "cpg_join(g)"));
    // libcpg does not pass this error on, so no result is recorded.
    expect(client.join("h")).toBe(BUSY);
    expect(recorded(AFTER_LEAVE, "cpg_join(h)")).toBeNull();
  });

  it("after a leave, except that with our behaviour the connection can join again (D1)", () => {
    const client = clientThatLeft(CPG_BEHAVIOUR);
    expect(client.leave("g")).toBe(recorded(AFTER_LEAVE, "cpg_leave"));
    expect(client.join("g")).toBe(OK);
  });

  it("for a leave of another group: identical with C's behaviour, refused with ours (D2)", () => {
    const answer = recorded("cpg_leave with another", "cpg_leave(h) while joined to g");
    const likeC = joined(C_CPG_BEHAVIOUR).client;
    expect(likeC.leave("h")).toBe(answer);
    const ours = joined().client;
    expect(ours.leave("h")).toBe(NOT_EXIST);
  });

  it("for an iteration of an unknown type", () => {
    const { client } = joined();
    expect(openIteration(client, UNKNOWN_ITERATION_TYPE)).toBe(
      recorded("bad handles", "cpg_iteration_initialize(7)"),
    );
  });

  it("at the end of an iteration", () => {
    const { client } = joined();
    expect(openIteration(client, ITERATION_TYPE.all)).toBe(OK);
    const { handle } = protocol.iterationInitializeResponse.decode(client.lastResponse());
    const next = encodeRequest(REQUEST_ID.iterationNext, protocol.iterationRequest, { handle });
    expect(client.request(next)).toBe(OK);
    expect(client.request(next)).toBe(recorded("bad handles", "cpg_iteration_next at the end"));
  });
});

afterAll(() => {
  const isInLibrary = (row: Row) => IN_LIBRARY.some((call) => row.call.startsWith(call));
  const left = rows.filter((row) => !used.has(row) && !isInLibrary(row));
  expect(left, "recorded rows that no test looks at").toEqual([]);
});
