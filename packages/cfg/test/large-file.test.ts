import { TestConnector } from "@corosync/engine/testing";
import { expect, it } from "vitest";
import { RolloutClient } from "../src/client/rollout-client.ts";
import {
  boundedOutcome,
  decodeJson,
  encodeJson,
  FILE_BYTES_MAX,
  OUTCOME,
  type RolloutOutcome,
} from "../src/rollout/messages.ts";
import { MemoryDisk } from "../src/testing/index.ts";
import { OLD, RolloutCluster, RolloutNode } from "./rollout-cluster.ts";

const fileOf = (length: number, filler = "x") => "2 1,2,3 ".padEnd(length, filler);

it("distributes the largest file, also to a node that was away", () => {
  const cluster = new RolloutCluster();
  const text = fileOf(FILE_BYTES_MAX);
  cluster.split([1, 2], [3]);
  const outcome = cluster.node(1).propose(text);
  cluster.run(200);
  expect(outcome()?.result).toBe("committed");
  cluster.split([1, 2, 3]);
  cluster.run(5000);
  expect(cluster.files.map((one) => one === text)).toEqual([true, true, true]);
  expect(cluster.node(3).state().text).toHaveLength(FILE_BYTES_MAX);
});

it.each([
  ["é", "The file has 1199992 bytes, but the limit is 786432 bytes"],
  ["\n", "bytes, but the limit is 1024000 bytes"],
])("names the limit that a file of %j exceeds", async (filler, message) => {
  const node = new RolloutCluster().node(1);
  const { stamp: base, ring } = node.state();
  const proposal = { text: fileOf(600_000, filler), base, ring, replaces: [], holdMs: 0 };
  const client = new RolloutClient(new TestConnector(node.engine));
  await expect(client.propose({ ...proposal, isDryRun: true, needsQuorum: false })).rejects.toThrow(message);
});

it("sends no proposal that the ring could not carry, whatever the client has checked", () => {
  const node = new RolloutCluster().node(1);
  node.propose(fileOf(520_000, "\n"));
  expect(node.sent).toHaveLength(0);
});

it("names the limit if the running file is too large", async () => {
  const node = new RolloutNode(1, new MemoryDisk(OLD.padEnd(FILE_BYTES_MAX + 1), 0));
  await expect(new RolloutClient(new TestConnector(node.engine)).state()).rejects.toThrow(
    "limit of 786432 bytes",
  );
});

it("fits the votes of 384 members with 8 links into a response, and leaves those of 32 members complete", () => {
  const outcomeOf = (count: number): RolloutOutcome => {
    const nodeIds = Array.from({ length: count }, (_, index) => index + 1);
    const running = { version: "1", digest: "0".repeat(64), sequence: 1 };
    const check = {
      ...{
        error: null,
        warnings: Array(20).fill("w".repeat(400)),
        restartKeys: ["totem.netmtu"],
        dependents: [],
      },
      ...{ version: "2", nodeIds, diskDigest: running.digest, publicKey: "k".repeat(59) },
      connectedLinks: Object.fromEntries(nodeIds.map((id) => [id, [0, 1, 2, 3, 4, 5, 6, 7]])),
    };
    return {
      result: "checked",
      reasons: [],
      votes: nodeIds.map((nodeId) => ({ ...check, nodeId, running })),
    };
  };
  const small = outcomeOf(32);
  expect(boundedOutcome(small)).toBe(small);
  const bytes = encodeJson(0, boundedOutcome(outcomeOf(384)));
  expect(bytes.length).toBeLessThan(1_000_000);
  expect(decodeJson(0, bytes, OUTCOME).votes.at(-1)).toMatchObject({
    nodeIds: [384],
    restartKeys: ["totem.netmtu"],
  });
});
