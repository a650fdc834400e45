import { ConfigMap } from "@corosync/config";
import { describe, expect, it } from "vitest";
import { loopbackFault } from "./loopback-address.ts";

/** Checks node 1 of a nodelist, given each node's configured text and the address it resolves to. */
function faultOf(nodes: readonly (readonly [text: string, address: string])[]) {
  const cmap = new ConfigMap();
  for (const [position, [text]] of nodes.entries())
    cmap.setString(`nodelist.node.${position}.ring0_addr`, text);
  const members = nodes.map(([, address], index) => {
    return { nodeId: index + 1, name: null, hostName: null, address, family: "ipv4" as const };
  });
  return loopbackFault({ nodeId: 1, members, localNode: { position: 0, name: null }, cmap });
}

describe("loopbackFault", () => {
  it("reports a name that resolves to loopback while other nodes have routable addresses", () => {
    expect(
      faultOf([
        ["alpha", "127.0.1.1"],
        ["beta", "192.0.2.2"],
      ]),
    ).toEqual({
      key: "nodelist.node.0.ring0_addr",
      text: "This node has the address 127.0.1.1, which no other machine can reach, but node 2 has 192.0.2.2. This node will run alone.",
      reason: expect.stringContaining(
        "The name alpha resolves to the loopback address 127.0.1.1, usually through /etc/hosts",
      ),
    });
  });

  it.each([
    [["alpha", "192.0.2.1"] as const, ["beta", "192.0.2.2"] as const],
    [["127.0.0.1", "127.0.0.1"] as const, ["127.0.0.2", "127.0.0.2"] as const],
  ])("accepts %j and %j", (...nodes) => {
    expect(faultOf(nodes)).toBeNull();
  });
});
