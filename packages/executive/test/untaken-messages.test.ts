import { protocol } from "@corosync/cpg/internal";
import { messageId } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { describe, expect, it } from "vitest";
import { CpgCluster, silentService } from "./cpg-cluster.ts";

const ABSENT_SERVICES_OF_C = [5, 7];
const ADDED_SERVICE = 16;
const INVALID_SERVICE = 0x100;
const HIGHEST_INVALID_SERVICE = 0xffff;
const UNKNOWN_FN = 99;

const messageFor = (service: number, fn = 0) => encodeBareRequest(messageId(service, fn));

/** Puts raw bytes on the ring as a message from node 1 to group `a`, and delivers them. */
function inject(cluster: CpgCluster, bytes: Uint8Array): void {
  cluster.ringOf(1).log.push({ sender: 1, message: { group: "a", bytes } });
  cluster.settle();
}

describe("messages on the ring that no service handles", () => {
  it("are logged once for each absent service, and never for those of C", async () => {
    const cluster = await CpgCluster.running([1]);
    const { log } = cluster.node(1);
    const before = log.length;
    const passedOver = (service: number) =>
      `ignoring messages for service ${service}, which this node does not have; node 1 sent one`;
    for (const service of [
      ...ABSENT_SERVICES_OF_C,
      ADDED_SERVICE,
      ADDED_SERVICE,
      INVALID_SERVICE,
      HIGHEST_INVALID_SERVICE,
      ADDED_SERVICE,
    ]) {
      cluster.nowMs += 5000;
      inject(cluster, messageFor(service));
    }
    expect(log.slice(before)).toEqual([
      `SERV debug ${passedOver(ADDED_SERVICE)}`,
      `SERV warning ${passedOver(INVALID_SERVICE)}`,
      `SERV warning ${passedOver(HIGHEST_INVALID_SERVICE)}`,
    ]);
  });

  it("are logged for at most 64 absent services", async () => {
    const cluster = await CpgCluster.running([1]);
    const { log } = cluster.node(1);
    const before = log.length;
    for (let service = 1000; service < 2000; service++) inject(cluster, messageFor(service));
    expect(log.length - before).toBe(64);
  });

  it("are not logged for a service that was unloaded", async () => {
    const cluster = await CpgCluster.running([1], { services: () => [silentService(ADDED_SERVICE, "gone")] });
    const node = cluster.node(1);
    const closing = node.executive.close();
    cluster.settle();
    await closing;
    const before = node.log.length;
    inject(cluster, messageFor(ADDED_SERVICE));
    expect(node.log.slice(before)).toEqual([]);
  });

  it("are logged when the function is unknown or the header is missing", async () => {
    const cluster = await CpgCluster.running([1]);
    const { log } = cluster.node(1);
    const before = log.length;
    for (let i = 0; i < 5; i++) inject(cluster, messageFor(protocol.CPG_SERVICE_ID, UNKNOWN_FN));
    inject(cluster, new Uint8Array(7));
    expect(log.slice(before)).toEqual([
      "SERV warning Ignoring message type 99 of service 2, which has only 7 message types",
      "SERV warning A message of 7 bytes from node 1 has no header",
    ]);
    cluster.nowMs = 1000;
    inject(cluster, messageFor(protocol.CPG_SERVICE_ID, UNKNOWN_FN));
    expect(log.at(-1)).toContain("(4 more suppressed)");
  });
});
