import { slowdownAt } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { QuorumNode } from "./quorum-node.ts";

const CHANGES_ONLY = 4;

it("lets a client track and disconnect about as fast with 4,000 other trackers as with none", () => {
  const slowdown = slowdownAt(4000, (size) => {
    const node = new QuorumNode(null).begin();
    const track = () => {
      const client = node.client("");
      client.track(CHANGES_ONLY);
      return client;
    };
    for (let n = 0; n < size; n++) track();
    expect(node.engine.trackerCount).toBe(size);
    return () => {
      const client = track();
      for (let n = 0; n < 200; n++) node.client("").close();
      client.close();
    };
  });
  expect(slowdown).toBeLessThan(8);
});
