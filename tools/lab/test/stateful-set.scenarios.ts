import { resolve } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import { ChatPods } from "./chat-pods.ts";

/** Twice the failure timeout. */
const STALL_MS = 1600;
const ADA = { name: "ada", password: "right" };
const FILL = `
  import { connect } from "@corosync/client";
  import { replicatedMap } from "@corosync/replica";
  const cluster = await connect();
  const map = await replicatedMap(cluster, "bulk", { learner: true });
  for (let i = 0; i < 570; i++) await map.set(String(i), "x".repeat(100000));
  await cluster.close();`;

const voters = async (pods: ChatPods) =>
  (await pods.shell("kubectl exec chat-0 -- corosync-peers list")).match(/ voter present/g)?.length;

/** An account that is missing would be created by its first login. */
async function expectAda(pods: ChatPods): Promise<void> {
  for (const pod of pods.endpoints)
    expect(await pods.request(pod, "login", { ...ADA, password: "wrong" })).toBe(403);
}

describe("the chat as a StatefulSet", { timeout: 600_000 }, () => {
  it("grows and shrinks as its README says, and no request fails", async ({ annotate }) => {
    await using pods = await ChatPods.open();
    const seen = await pods.underLoad(async () => {
      await pods.follow("grow");
      expect(await voters(pods)).toBe(5);
      expect(pods.running.get(4)!.errors.lines.join()).toContain("runs without a vote");
      await pods.follow("shrink");
      await pods.rollOut();
    });
    await annotate(JSON.stringify(seen));
    expect([seen.failed, await voters(pods)]).toEqual([0, 3]);
  });

  it("is rolled out twice while DNS still has the first addresses", async ({ annotate }) => {
    await using pods = await ChatPods.open();
    const seen = await pods.underLoad(() => pods.rollOut().then(() => pods.rollOut()));
    await annotate(JSON.stringify(seen));
    expect(seen.failed).toBe(0);
  });

  it.for([
    ["on port 5405 alone", ["-p", "tcp", "--syn", "-m", "multiport", "!", "--dports", "5405,8080"], 0],
    ["without TCP", ["-p", "tcp", "--syn", "!", "--dport", "8080"], 1],
  ] as const)("grows with 57 MB %s, and the others go on", async ([, blocked, warns], { annotate }) => {
    await using pods = await ChatPods.open();
    const node = `${process.execPath} --input-type=module -e '${FILL}'`;
    await pods.shell(`kubectl exec chat-0 -- env -C ${resolve(import.meta.dirname, "..")} ${node}`);
    for (const host of pods.lab.hosts) await host.lose(1, blocked);
    const seen = await pods.underLoad(() => pods.follow("grow"));
    await annotate(JSON.stringify(seen));
    expect(seen).toMatchObject({ failed: 0, unready: 0 });
    expect(seen.longestMs).toBeLessThan(STALL_MS);
    const lines = [...pods.running.values()].flatMap(({ errors }) => errors.lines);
    expect(Number(lines.some((line) => line.includes("through the ring")))).toBe(warns);
  });

  it("is recovered after two lost volumes, and restored after three", async () => {
    await using pods = await ChatPods.open();
    const loseVolumes = async (...lost: number[]) => {
      for (const pod of lost) await pods.stop(pod);
      for (const pod of lost) pods.loseVolume(pod);
      await pods.scale(3);
    };
    expect(await pods.request(1, "login", ADA)).toBe(204);
    await pods.follow("backup");
    await expect(pods.follow("recover")).rejects.toThrow("nothing to recover");
    await loseVolumes(1, 2);
    await waitFor(async () => expect(await voters(pods)).toBe(3));
    expect(await pods.request(0, "ready")).toBe(503);
    await pods.follow("recover");
    await pods.ready();
    expect(await voters(pods)).toBe(3);
    await expectAda(pods);
    await loseVolumes(0, 1, 2);
    await pods.ready();
    await pods.follow("restore");
    await expectAda(pods);
  });
});
