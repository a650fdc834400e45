import { TestClient } from "@corosync/engine/testing";
import { csErrorCode } from "@corosync/ipc/internal";
import { slowdownAt } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { REQUEST } from "../src/protocol.ts";
import { LockCluster } from "./lock-cluster.ts";

const [OK, NO_RESOURCES] = [1, csErrorCode("CS_ERR_NO_RESOURCES")];

function singleNode() {
  const cluster = new LockCluster(1);
  cluster.form([1]);
  cluster.settle();
  return cluster.node(1);
}

const acquire = (client: TestClient, number: number) =>
  client.request(REQUEST.acquire.encode({ number, name: `${client.id} ${number}`, waits: true }));

it.each(["connections", "locks of the same program"])(
  "grants a lock about as fast with 12,000 other %s as with none",
  { tags: "slow" },
  (others) => {
    const slowdown = slowdownAt(12_000, (size) => {
      const node = singleNode();
      const client = new TestClient(node.engine);
      const renew = () => {
        node.flush();
        expect(client.request(REQUEST.renew.encode({ askedAtMs: 1 }))).toBe(OK);
        while (node.sent.length > 0) node.flush();
      };
      for (let n = 0; n < size; n++)
        others === "connections" ? new TestClient(node.engine) : acquire(client, n);
      let number = size;
      return () => {
        for (let n = 0; n < 10; n++) {
          acquire(client, number++);
          renew();
        }
      };
    });
    expect(slowdown).toBeLessThan(8);
  },
);

it("counts a node's requests until they are released or their connection closes", { tags: "slow" }, () => {
  const node = singleNode();
  const [many, leaves, shutDown] = [0, 1, 2].map(() => new TestClient(node.engine));
  acquire(leaves!, 0);
  acquire(shutDown!, 0);
  node.flush();
  let number = 0;
  const fill = () => {
    const first = number;
    while (acquire(many!, number) !== NO_RESOURCES) number++;
    return number - first;
  };
  expect(fill()).toBe(16_384 - 2);
  leaves!.close();
  expect(fill()).toBe(1);
  node.engine.connectionClosed!(shutDown!);
  expect(fill()).toBe(1);
  many!.request(REQUEST.release.encode({ number: 0 }));
  expect(fill()).toBe(1);
});
