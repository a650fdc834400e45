import { requestHeader } from "@corosync/service";
import { describe, expect, it } from "vitest";
import { CpgCluster, silentService } from "./cpg-cluster.ts";

/** A ring of node 1 alone. */
async function alone(options?: ConstructorParameters<typeof CpgCluster>[0]) {
  const cluster = new CpgCluster(options);
  await cluster.start(1);
  cluster.bus.install([1]);
  cluster.settle();
  return cluster;
}

/** Puts raw bytes on the ring as a message from node 1 to group `a`, and delivers them. */
function inject(cluster: CpgCluster, bytes: Uint8Array): void {
  const totem = cluster.nodes.get(1)!.totem;
  totem.ring!.log.push({ sender: 1, message: { group: "a", bytes } });
  cluster.settle();
}

describe("messages on the ring that no service handles", () => {
  it("are logged once for each absent service, and never for those of C", async () => {
    const cluster = await alone();
    const { log } = cluster.nodes.get(1)!;
    const before = log.length;
    const passedOver = (service: number) =>
      `ignoring messages for service ${service}, which this node does not have; node 1 sent one`;
    for (const service of [5, 7, 16, 16, 0x100, 0xffff, 16]) {
      cluster.nowMs += 5000;
      inject(cluster, requestHeader.encode({ id: service << 16, size: 16 }));
    }
    expect(log.slice(before)).toEqual([
      `SERV debug ${passedOver(16)}`,
      `SERV warning ${passedOver(0x100)}`,
      `SERV warning ${passedOver(0xffff)}`,
    ]);
  });

  it("are logged for at most 64 absent services", async () => {
    const cluster = await alone();
    const { log } = cluster.nodes.get(1)!;
    const before = log.length;
    for (let service = 1000; service < 2000; service++)
      inject(cluster, requestHeader.encode({ id: service << 16, size: 16 }));
    expect(log.length - before).toBe(64);
  });

  it("are not logged for a service that was unloaded", async () => {
    const cluster = await alone({ services: () => [silentService(16, "gone")] });
    const node = cluster.nodes.get(1)!;
    const closing = node.executive.close();
    cluster.settle();
    await closing;
    const before = node.log.length;
    inject(cluster, requestHeader.encode({ id: 16 << 16, size: 16 }));
    expect(node.log.slice(before)).toEqual([]);
  });

  it("are logged when the function is unknown or the header is missing", async () => {
    const cluster = await alone();
    const { log } = cluster.nodes.get(1)!;
    const before = log.length;
    for (let i = 0; i < 5; i++) inject(cluster, requestHeader.encode({ id: (2 << 16) | 99, size: 16 }));
    inject(cluster, new Uint8Array(7));
    expect(log.slice(before)).toEqual([
      "SERV warning discarded unknown message 99 for service 2 (max id 7)",
      "SERV warning message of 7 bytes from node 1 has no header",
    ]);
    cluster.nowMs = 1000;
    inject(cluster, requestHeader.encode({ id: (2 << 16) | 99, size: 16 }));
    expect(log.at(-1)).toContain("(4 more suppressed)");
  });
});
