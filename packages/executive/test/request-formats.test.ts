import type { ServiceEngine } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { TestClient } from "@corosync/engine/testing";
import { csErrorCode } from "@corosync/ipc/internal";
import { defineService } from "@corosync/service";
import { DefinedEngine, InlineRunner, outlineOf, StateMachine } from "@corosync/service/internal";
import { expect, it } from "vitest";
import { BusCluster } from "./bus-cluster.ts";
import { idleService } from "./idle-service.ts";

/** The offset of the oldest and the newest format in the header of a request or response. */
const STAMP_AT = 4;
const QUERY = 1;

/** Sends a request of each format. Returns null for a request that was accepted, and otherwise the response's stamp. */
async function refusalsOf(engine: ServiceEngine, formats: readonly number[]) {
  const cluster = new BusCluster();
  cluster.add(1, { services: [engine] });
  await cluster.serve(1);
  cluster.form([1]);
  return formats.map((format) => {
    const client = new TestClient(cluster.handler(1, "jobs"));
    const error = client.request(encodeBareRequest(QUERY).fill(format, STAMP_AT, STAMP_AT + 2));
    return error === csErrorCode("CS_ERR_VERSION")
      ? [...client.lastResponse().subarray(STAMP_AT, STAMP_AT + 2)]
      : null;
  });
}

it("a defined service accepts only requests of formats 4 and 5, although its nodes use a newer format", async () => {
  const { definition } = defineService({
    name: "jobs",
    id: 20,
    requireQuorum: true,
    initial: () => ({}),
    commands: {},
  });
  const runner = new InlineRunner(() => new StateMachine(definition, new Map()));
  const engine = new DefinedEngine(outlineOf(definition), runner);
  expect(engine.formats.oldest).toBeGreaterThan(5);
  expect(await refusalsOf(engine, [2, 3, 4, 5, 6])).toEqual([[4, 5], [4, 5], null, null, [4, 5]]);
});

it("the requests of an engine without requestFormats have the format of its messages", async () => {
  const handler = { flowControl: false, handle: () => "done" as const };
  const formats = { oldest: 4, newest: 4 };
  const engine = { ...idleService(20), ipcName: "jobs", formats, requests: [handler, handler] };
  expect(await refusalsOf(engine, [3, 4])).toEqual([[4, 4], null]);
});
