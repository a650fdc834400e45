import { connect } from "@corosync/client";
import { startExecutive } from "@corosync/executive";
import { service as lock } from "@corosync/lock";
import { createMemoryNetwork, createRing } from "@corosync/totem";
import { expect, it } from "vitest";
import { temporaryDirectory } from "./memory-ring.ts";

it("reports an executive without quorum, cmap and cpg as healthy until it stops", async () => {
  const socketDirectory = temporaryDirectory();
  const members = [{ nodeId: 1, addresses: ["127.0.0.1"] }];
  const { transport } = createMemoryNetwork();
  const ring = await createRing({ nodeId: 1, members, transport, forExecutive: true });
  const services = [lock.createEngine(new Map())];
  await using executive = await startExecutive({ ring, services, socketDirectory });
  await using cluster = await connect({ socketDirectory, services: [lock.ipcName] });
  const health = () => cluster.health({ timeoutMs: 20_000 });
  expect(await health()).toEqual({ live: true, ready: true, reasons: [], services: [] });
  expect(cluster.connected).toBe(true);
  await executive.close();
  expect(await health()).toMatchObject({ live: false, reasons: [expect.stringContaining("has stopped")] });
});
