import { protocol } from "@corosync/cpg/internal";
import { slowdownAt } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { CpgNode } from "./cpg-node.ts";

const { REASON, RING_FN } = protocol;

it("lets clients join and leave about as fast with 4,000 other groups as with none", { tags: "slow" }, () => {
  const slowdown = slowdownAt(4000, (size) => {
    const node = new CpgNode();
    for (let n = 0; n < size; n++) node.member(1000 + n, `other ${n}`);
    return () => {
      const clients = Array.from({ length: 30 }, (_, pid) => node.member(pid, `group ${pid}`));
      for (const client of clients) client.close();
      node.flush();
    };
  });
  expect(slowdown).toBeLessThan(8);
});

it("sends members that disconnect together no events about each other", () => {
  const node = new CpgNode();
  const [stays, disconnected] = [node.member(1, "g"), node.member(2, "g")];
  node.remote(2, RING_FN.procJoin, "g", 3, REASON.join);
  disconnected.open = false;
  disconnected.takeEvents();
  node.remote(2, RING_FN.procLeave, "g", 3, REASON.procDown);
  expect(stays.lastEvent()).toBe("members [1:1,1:2] left [2:3 procDown] joined []");
  expect(disconnected.takeEvents()).toEqual([]);
});
