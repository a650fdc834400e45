import { readFileSync } from "node:fs";
import { createRolloutEngine, RolloutClient, type RolloutServiceEngine } from "@corosync/cfg/internal";
import { MemoryDisk, MemoryStore } from "@corosync/cfg/testing";
import { ByteSpan } from "@corosync/codec";
import { type Formats, type ServiceEngine, soleConnection } from "@corosync/engine";
import { STAMP_AT } from "@corosync/engine/internal";
import { TestClient } from "@corosync/engine/testing";
import { Icmap } from "@corosync/icmap";
import { csErrorCode } from "@corosync/ipc/internal";
import type { ProcessGroups } from "@corosync/virtual-synchrony";
import { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import { expect, it, vi } from "vitest";
import { MessageRouter } from "../src/message-router.ts";
import { RareLog } from "../src/rare-log.ts";
import { BusCluster } from "./bus-cluster.ts";

/** Returns the ring messages or the requests that release 0.3.0 has sent. They must not be recorded again. */
function recorded(kind: "message" | "request"): Buffer[] {
  return readFileSync(new URL("rollout-0.3.0.txt", import.meta.url), "utf8")
    .split("\n")
    .filter((line) => line.startsWith(kind))
    .map((line) => Buffer.from(line.split(" ")[1]!, "hex"));
}

function rolloutEngine(): RolloutServiceEngine {
  const channel = new OutOfBandChannel({
    datagramBytes: 1200,
    now: () => 0,
    setTimer: () => () => undefined,
    random: () => 1,
    isPeer: () => false,
    send: () => undefined,
  });
  return createRolloutEngine({
    store: new MemoryStore(new MemoryDisk("file", 0), () => ({ version: "1", nodeIds: [1, 2, 3] })),
    acceptsFiles: () => true,
    protection: () => "encrypted",
    isKeyChanging: () => false,
    peers: () => [],
    channel: () => channel,
    stop: () => undefined,
  });
}

/** Forms a ring of three nodes. The rollout service of node 3 has these formats. */
async function ringWith(formats: Formats) {
  const cluster = new BusCluster();
  const errors: string[] = [];
  for (const nodeId of [1, 2, 3]) {
    const engine = Object.assign(rolloutEngine(), nodeId === 3 && { formats });
    // The test's clients have no credentials.
    const start = engine.start.bind(engine);
    engine.start = (host) => start(Object.assign(host, { isAdministrator: () => true }));
    cluster.add(nodeId, {
      services: [engine],
      log: (_, level, text) => void (level === "error" && errors.push(`${nodeId}: ${text}`)),
    });
    await cluster.serve(nodeId);
  }
  cluster.form([1, 2, 3]);
  const stateOf = async (nodeId: number) =>
    new RolloutClient(soleConnection(await cluster.transport(nodeId, "rollout").connect())).state();
  return { cluster, errors, stateOf };
}

it("a member that has format 2 and stamps its messages as format 1 takes part", async () => {
  const { errors, stateOf } = await ringWith({ oldest: 1, newest: 2 });
  for (const nodeId of [1, 3]) expect((await stateOf(nodeId)).participants).toEqual([1, 2, 3]);
  expect(errors).toEqual([]);
});

it("a member that has only format 1 takes no part, and both sides log why", async () => {
  const { errors, stateOf } = await ringWith({ oldest: 1, newest: 1 });
  expect(await stateOf(1)).toMatchObject({ members: [1, 2, 3], participants: [1, 2] });
  expect(errors).toContain(
    "1: A message from node 3 for the service corosync_rollout has format 1, which is from an older release. This release reads format 2; upgrade the older installation first, one release at a time.",
  );
  expect(errors).toContain(
    "3: A message from node 1 for the service corosync_rollout has format 2, which is from a newer release. This release reads format 1; upgrade this installation.",
  );
});

it("the client says what to do about a daemon that has only format 1", async () => {
  const { stateOf } = await ringWith({ oldest: 1, newest: 1 });
  await expect(stateOf(3)).rejects.toThrow(/CS_ERR_VERSION.*upgrade and restart the daemon/);
});

it("the recorded requests of release 0.3.0 are accepted, unless their sender has only format 1", async () => {
  const { cluster } = await ringWith({ oldest: 1, newest: 2 });
  const isRefused = (request: Uint8Array): boolean =>
    new TestClient(cluster.handler(1, "rollout")).request(request) === csErrorCode("CS_ERR_VERSION");
  expect(recorded("request").map(isRefused)).toEqual([false, false]);
  const older = recorded("request").map((request) => request.fill(1, STAMP_AT, STAMP_AT + 2));
  expect(older.map(isRefused)).toEqual([true, true]);
});

it("the recorded ring messages of release 0.3.0 reach the service", () => {
  const log = new RareLog(vi.fn(), () => 0);
  const router = new MessageRouter({ nodeId: 1 } as ProcessGroups, log, new Icmap(), {
    multicast: () => true,
  });
  const handler = vi.fn();
  const engine: ServiceEngine = Object.assign(rolloutEngine(), { messages: [handler] });
  router.add(engine, () => undefined);
  for (const message of recorded("message")) router.deliver(2, new ByteSpan(message));
  expect(handler).toHaveBeenCalledTimes(6);
});
