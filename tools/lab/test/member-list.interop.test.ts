import { resolve } from "node:path";
import { describe, expect, it } from "vitest";
import { type ConfigOptions, DaemonNode, type Lab } from "../src/index.ts";
import { withCluster } from "./interop-cluster.ts";

const RING_NODE = resolve(import.meta.dirname, "../dist/ring-node.js");
/** The multicast group that the lab's configurations use. */
const GROUP = "239.255.1.1";

function memberArguments(lab: Lab, numbers: readonly number[]): string {
  return numbers.map((number) => `${number}=${lab.host(number).address}`).join(" ");
}

/** Our node on host 3, which takes its member list from its input. */
function startRingNode(lab: Lab, transport: string): DaemonNode {
  const command = [
    process.execPath,
    RING_NODE,
    "3",
    transport,
    ...memberArguments(lab, [1, 2, 3]).split(" "),
  ];
  return new DaemonNode(lab.host(3).spawn(command, "ring-node on host 3"), "ts", 3);
}

/** Gives C nodes a node list, as an administrator does. */
async function reload(lab: Lab, config: ConfigOptions, hosts: readonly number[], at: readonly number[]) {
  lab.writeConfig({ ...config, hosts }, at);
  await lab.host(at[0]!).run(["corosync-cfgtool", "-R"]);
}

async function setMemberList(lab: Lab, node: DaemonNode, numbers: readonly number[]): Promise<void> {
  const from = node.log.lines.length;
  node.process.write(`members ${memberArguments(lab, numbers)}`);
  await node.waitForLog(/The member list is/, { from });
}

describe("a member list that changes on C nodes and on ours", () => {
  it.each([
    ["udpu", "udpu", {}],
    ["udp", GROUP, { transport: "udp" }],
  ] as const)("adds our node and removes a dead C node, %s", (_, transport, network) => {
    const config: ConfigOptions = { ...network, tokenTimeoutMs: 1000 };
    return withCluster(["c", "c", "ts"], { ...config, hosts: [1, 2] }, async ({ lab }) => {
      const first = lab.host(1).start("c");
      const second = lab.host(2).start("c");
      await Promise.all([first, second].map((node) => node.waitForMembers([1, 2])));
      await reload(lab, config, [1, 2, 3], [1, 2]);
      const ours = startRingNode(lab, transport);
      await Promise.all([first, second, ours].map((node) => node.waitForMembers([1, 2, 3])));
      await second.kill();
      await Promise.all([first, ours].map((node) => node.waitForMembers([1, 3])));
      await reload(lab, config, [1, 3], [1]);
      await setMemberList(lab, ours, [1, 3]);
      // The removed node is not admitted after a restart. Skip this on udp, where it would disturb C forever.
      if (transport !== "udpu") return;
      const again = lab.host(2).start("c");
      await again.waitForMembers([2]);
      expect([first.ring.members, ours.ring.members]).toEqual([
        [1, 3],
        [1, 3],
      ]);
    });
  });

  it("removes running nodes and adds them again, udpu", () => {
    const config: ConfigOptions = { tokenTimeoutMs: 1000 };
    return withCluster(["c", "c", "ts"], config, async ({ lab }) => {
      const first = lab.host(1).start("c");
      const second = lab.host(2).start("c");
      const ours = startRingNode(lab, "udpu");
      const all = [first, second, ours];
      await Promise.all(all.map((node) => node.waitForMembers([1, 2, 3])));

      // Remove the C node 2 without notifying it. Here and below, C's node is updated first: if only ours had the new
      // list, the ring would re-form, and C does not reload until it has formed.
      await reload(lab, config, [1, 3], [1]);
      await setMemberList(lab, ours, [1, 3]);
      await Promise.all([first, ours].map((node) => node.waitForMembers([1, 3])));
      await second.waitForMembers([2]);
      await reload(lab, config, [1, 2, 3], [1]);
      await setMemberList(lab, ours, [1, 2, 3]);
      await Promise.all(all.map((node) => node.waitForMembers([1, 2, 3])));

      // Remove our node without notifying it.
      await reload(lab, config, [1, 2], [1, 2]);
      await Promise.all([first, second].map((node) => node.waitForMembers([1, 2])));
      await ours.waitForMembers([3]);
      await reload(lab, config, [1, 2, 3], [1, 2]);
      await Promise.all(all.map((node) => node.waitForMembers([1, 2, 3])));
    });
  });
});
