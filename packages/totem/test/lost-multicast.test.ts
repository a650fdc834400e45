import { describe, expect, it } from "vitest";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";

const ALL = [1, 2, 3];
const SEND_INTERVAL_MS = 500;

/** Runs a ring under load in which only unicasts reach node 3, and returns the members of node 1's new rings. */
function ringsWithin(ms: number, cNodes: readonly number[]): string[] {
  const network = new VirtualNetwork();
  network.delayMs = 1;
  network.cNodes = cNodes;
  let isUnicast = false;
  const nodes = ALL.map((id) => network.add(id, ALL));
  for (const node of nodes) {
    const sendToken = node.sendToken.bind(node);
    node.sendToken = (...args) => {
      isUnicast = true;
      const isListed = sendToken(...args);
      isUnicast = false;
      return isListed;
    };
    node.start();
  }
  network.runUntil(() => network.isRing(ALL));
  network.filter = ({ to }) => isUnicast || to !== 3;
  const { seen } = nodes[0]!;
  seen.length = 0;
  for (let sentMs = 0; sentMs < ms; sentMs += SEND_INTERVAL_MS) {
    for (const node of nodes) node.send("message");
    network.run(SEND_INTERVAL_MS);
  }
  return seen.flatMap((one) =>
    one.kind === "change" && one.change.kind === "regular" ? one.change.members.join(" ") : [],
  );
}

describe("a node that passes the token but receives no multicasts (spec totem 6.8)", () => {
  it("is excluded within 20 s", { tags: "slow" }, () => {
    expect(ringsWithin(20_000, [])).toEqual(["1 2"]);
  });

  it.each([{ cNodes: [] }, { cNodes: [2] }])(
    "stays out, with C on $cNodes",
    { tags: "slow" },
    ({ cNodes }) => {
      expect(new Set(ringsWithin(60_000, cNodes))).toEqual(new Set(["1 2"]));
    },
  );
});
