import { CsError } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { daemonCluster } from "../src/cluster/daemon-cluster.ts";
import { ProcessKeys } from "../src/cluster/process-keys.ts";
import { QuorumWatch } from "../src/cluster/quorum-watch.ts";
import { NO_ERROR } from "../src/protocol/replies.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { policyOf } from "./supervision-harness.ts";

const CS_ERR_ACCESS = 11;
const PID = 4711;

async function register(cluster: FakeCluster, nowNs = () => 5n): Promise<ProcessKeys> {
  return ProcessKeys.register(cluster, PID, policyOf("restart", "cmap"), 400, nowNs);
}

describe("the keys resources.process.PID.* (spec services 10.6)", () => {
  it("match those of C, including types, and are deleted after a clean exit", async () => {
    const cluster = new FakeCluster();
    const keys = await register(cluster);
    expect(await keys.publish("stopped")).toBe(NO_ERROR);
    keys.touch();
    expect(await keys.publish("running")).toBe(NO_ERROR);
    await cluster.until(() => cluster.value("last_updated", PID) !== undefined);
    expect(Object.fromEntries(cluster.map)).toEqual({
      "resources.process.4711.recovery": { type: "str", value: "restart" },
      "resources.process.4711.poll_period": { type: "u64", value: 400n },
      "resources.process.4711.state": { type: "str", value: "running" },
      "resources.process.4711.last_updated": { type: "u64", value: 5n },
    });
    await keys.remove();
    expect(cluster.map.size).toBe(0);
    expect(cluster.connections).toBe(0);
  });

  it("remain after a failure, with the state failed", async () => {
    const cluster = new FakeCluster();
    const keys = await register(cluster);
    await keys.publish("running");
    await keys.leaveFailed();
    expect(cluster.value("state", PID)).toBe("failed");
    expect(cluster.value("recovery", PID)).toBe("restart");
    expect(cluster.connections).toBe(0);
  });

  it("coalesce updates while a write is in progress", async () => {
    const cluster = new FakeCluster();
    let now = 0n;
    const keys = await register(cluster, () => ++now);
    for (let command = 0; command < 100_000; command++) keys.touch();
    await keys.publish("running");
    const updates = () => cluster.trace.filter((text) => text.startsWith("last_updated"));
    await cluster.until(() => updates().length > 0);
    expect(updates().length).toBeLessThan(3);
  });

  it("report the daemon's error when a state is refused", async () => {
    const cluster = new FakeCluster();
    const keys = await register(cluster);
    cluster.refusal = CS_ERR_ACCESS;
    expect(await keys.publish("running")).toBe(CS_ERR_ACCESS);
  });

  it("close their connection when the registration is refused", async () => {
    const cluster = new FakeCluster();
    await register(cluster);
    cluster.refusal = CS_ERR_ACCESS;
    await expect(register(cluster)).rejects.toThrow("sam register: CS_ERR_ACCESS");
    expect(cluster.connections).toBe(1);
  });

  it("need a daemon at the start", async () => {
    const cluster = new FakeCluster();
    cluster.stop();
    await expect(register(cluster)).rejects.toThrow("CS_ERR_TRY_AGAIN");
  });

  it("are rewritten after a daemon restart, and accept updates while it is down", async () => {
    const cluster = new FakeCluster();
    const keys = await register(cluster);
    await keys.publish("running");
    keys.touch();
    await cluster.until(() => cluster.value("last_updated", PID) !== undefined);
    cluster.stop();
    expect(await keys.publish("stopped")).toBe(NO_ERROR);
    expect(await keys.publish("running")).toBe(NO_ERROR);
    cluster.restart();
    await cluster.until(() => cluster.map.size === 4);
    expect(cluster.value("state", PID)).toBe("running");
    expect(cluster.value("poll_period", PID)).toBe("400");
    await keys.remove();
    expect(cluster.map.size).toBe(0);
  });

  it("do not keep a program from exiting after it has lost its daemon", async () => {
    const cluster = new FakeCluster();
    const keys = await register(cluster);
    cluster.stop();
    await keys.leaveFailed();
    expect(cluster.connections).toBe(0);
  });
});

describe("quorum as SAM sees it", () => {
  it("comes from the daemon, and counts as lost until a quorate daemon is back", async () => {
    const cluster = new FakeCluster(false);
    const watch = await QuorumWatch.open(cluster);
    const changes: boolean[] = [];
    watch.onChange((quorate) => changes.push(quorate));
    expect(watch.quorate).toBe(false);
    cluster.quorate = true;
    cluster.quorate = true;
    expect(changes).toEqual([true]);
    cluster.stop();
    expect(changes).toEqual([true, false]);
    cluster.restart();
    expect(changes).toEqual([true, false, true]);
    expect(watch.quorate).toBe(true);
    await watch.close();
    expect(cluster.connections).toBe(0);
  });

  it("needs a daemon at the start", async () => {
    const cluster = new FakeCluster();
    cluster.stop();
    await expect(QuorumWatch.open(cluster)).rejects.toThrow("CS_ERR_TRY_AGAIN");
    const open = () => Promise.reject(new CsError("CS_ERR_LIBRARY", "connect"));
    await expect(QuorumWatch.open(daemonCluster({ open }))).rejects.toThrow("connect: CS_ERR_LIBRARY");
  });
});
