import { CsError } from "@corosync/engine";
import { TestConnector } from "@corosync/engine/testing";
import { describe, expect, it } from "vitest";
import { CfgClient, type CfgEnvironment } from "../src/index.ts";
import { CfgNode } from "./cfg-node.ts";

/** Creates an engine and a client. The engine's multicasts are delivered at once. */
function connected(environment: Partial<CfgEnvironment> = {}): { node: CfgNode; client: CfgClient } {
  const node = new CfgNode(environment);
  return { node, client: new CfgClient(new TestConnector(node.engine, () => node.flush())) };
}

describe("the client of cfg", () => {
  it("reads ids, links, nodes and addresses", async () => {
    const link = {
      enabled: true,
      connected: true,
      dynamicallyConnected: false,
      mtuBytes: 1410,
      source: "192.0.2.1",
      destination: "",
    };
    const { client } = connected({
      nodeStatus: (nodeId) => ({
        nodeId,
        reachable: true,
        remote: false,
        external: false,
        onwire: { minimum: 0, maximum: 0, current: 0 },
        links: [link],
      }),
      nodeAddresses: (nodeId) =>
        nodeId === 1
          ? { family: "ipv4", addresses: [Uint8Array.of(192, 0, 2, 1)] }
          : nodeId === 6
            ? {
                family: "ipv6",
                addresses: [ipv6(0x2001, 0xdb8, 0, 0, 1, 0, 0, 1), ipv6(0xfd66, 0, 0, 0, 0, 0, 0, 0)],
              }
            : null,
    });
    expect(await client.localNodeId()).toBe(1);
    expect(await client.ringStatus()).toEqual([{ name: "0 192.0.2.1", status: "OK" }]);
    expect((await client.nodeStatus(2)).links[0]).toEqual(link);
    expect(await client.nodeAddresses(0)).toEqual(["192.0.2.1"]);
    expect(await client.nodeAddresses(6)).toEqual(["2001:db8::1:0:0:1", "fd66::"]);
    await expect(client.nodeAddresses(9)).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
  });

  it("reloads, and throws this node's error", async () => {
    const { node, client } = connected();
    await client.reload();
    node.reloadOutcome = { error: "CS_ERR_INVALID_PARAM", pendingSuite: null };
    await expect(client.reload()).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM", number: 7 });
    await client.reopenLogFiles();
    expect(node.done).toEqual(["reload", "reload", "reopen"]);
  });

  it("answers other requests during a slow reload, which can be aborted", async () => {
    const { node, client } = connected();
    node.reloadOutcome = null;
    const abort = new AbortController();
    const reload = client.reload(abort.signal);
    expect(await client.localNodeId()).toBe(1);
    abort.abort(new Error("enough"));
    await expect(reload).rejects.toThrow("enough");
    node.reloads[0]?.({ error: null, pendingSuite: null });
    expect(await client.localNodeId()).toBe(1);
  });

  it("kills members", async () => {
    const { node, client } = connected();
    await expect(client.kill(2, "because")).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
    node.map.setString("runtime.members.1.status", "joined");
    await client.kill(1, "because");
    expect(node.done).toEqual(["die for 1"]);
    await expect(client.kill(1, "x".repeat(256))).rejects.toThrow(RangeError);
  });

  it("is asked before a shutdown, and its answer counts", async () => {
    const { node, client } = connected();
    const tracking = await client.trackShutdown();
    const answers = [false, true];
    tracking.on("shutdownTest", (test) => void test.reply(answers.shift()!));
    await expect(client.tryShutdown()).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
    await client.tryShutdown();
    expect(node.done).toEqual(["shutdown"]);
    await tracking.close();
    expect(await tracking.closed).toBeNull();
  });

  it("reports the kind of a shutdown, and fails a late reply", async () => {
    const { node, client } = connected();
    const tracking = await client.trackShutdown();
    const shutdown = client.tryShutdown("regardless");
    const { value } = await tracking.events().next();
    if (value?.type !== "shutdownTest") throw new Error(`unexpected ${value?.type}`);
    expect(value.kind).toBe("regardless");
    await value.reply(false);
    await shutdown;
    expect(node.done).toEqual(["shutdown"]);
    await expect(value.reply(true)).rejects.toMatchObject({ code: "CS_ERR_ACCESS" });
    await client.tryShutdown("immediate");
    await tracking.close();
  });

  it("ends its tracking with the signal's reason before it has begun", async () => {
    const { client } = connected();
    await expect(
      client.trackShutdown(AbortSignal.abort(new CsError("CS_ERR_TIMEOUT", "test"))),
    ).rejects.toThrow("CS_ERR_TIMEOUT");
  });
});

function ipv6(...words: number[]): Uint8Array {
  return Uint8Array.from(words.flatMap((word) => [word >> 8, word & 0xff]));
}
