import { describe, expect, it } from "vitest";
import { parseConfig } from "../parser/parse-config.ts";
import { addNode, configVersion, removeNode, withConfigVersion } from "./edit-configuration.ts";
import { listNodes } from "./listed-nodes.ts";
import { setValue } from "./set-value.ts";

const ONE = `# The shop {
totem {
  version: 2
  config_version: 7
}
nodelist {
  # The first node
  node {
    name: alpha
    nodeid: 4
    ring0_addr: 192.0.2.1
    ring2_addr: 2001:db8::1
  }
}
quorum {
  provider: corosync_votequorum
}
`;
const node = (name: string, host: number) => ({ name, addresses: [`192.0.2.${host}`, `2001:db8::${host}`] });
const TWO = addNode(ONE, node("beta", 2));
const THREE = addNode(TWO, node("gamma", 3));

describe("edits of corosync.conf", () => {
  it("add a node with the next id, on the links of the others and in their style", () => {
    expect(TWO).toContain(
      "  }\n  node {\n    name: beta\n    nodeid: 5\n    ring0_addr: 192.0.2.2\n    ring2_addr: 2001:db8::2\n  }\n  highest_nodeid: 5\n}\n",
    );
    expect(listNodes(THREE).map(({ nodeId }) => nodeId)).toEqual([4, 5, 6]);
    expect(configVersion(THREE)).toBe(9n);
  });

  it("set two_node only while there are two nodes", () => {
    const files = [ONE, TWO, THREE, removeNode(THREE, "alpha"), removeNode(TWO, "beta")];
    expect(files.map((text) => text.includes("  two_node: 1\n"))).toEqual([false, true, false, true, false]);
  });

  it.each(["auto_tie_breaker: 1", "device {\nmodel: net\n}"])("do not set two_node beside %j", (other) => {
    const text = ONE.replace("provider:", `${other}\nprovider:`);
    expect(addNode(text, node("beta", 2))).not.toContain("two_node");
  });

  it.each([
    ["quorum.two_node", "0", "0"],
    ["quorum.auto_tie_breaker_node", "5 6 4", "5 4"],
    ["quorum.auto_tie_breaker_node", "6", null],
    ["quorum.device.net.tie_breaker", "6", null],
    ["quorum.device.net.tie_breaker", "5", "5"],
  ])("turn %s: %s into %s when node 6 is removed", (key, before, after) => {
    const removed = removeNode(setValue(THREE, key, before), "6");
    expect(removed).toBe(setValue(removed, key, after));
  });

  it("refuse malformed text, and nodelists that overwrite each other", () => {
    expect(() => removeNode(`${TWO}logging {`, "beta")).toThrow(
      "The file ends inside a section. Add its closing brace",
    );
    expect(() => addNode(TWO + ONE, node("gamma", 3))).toThrow("would change other nodes");
  });

  it("adapt expected_votes by the votes of the node", () => {
    const text = THREE.replace("provider:", "expected_votes: 5\nprovider:").replace(
      "name: gamma",
      "name: gamma\nquorum_votes: 3",
    );
    expect(removeNode(text, "gamma")).toContain("expected_votes: 2\n");
    expect(addNode(text, node("delta", 4))).toContain("expected_votes: 6\n");
  });

  it.each([
    { algorithm: "lms", votes: 2, ofTwo: 1, ofFour: 3 },
    { algorithm: "lms", votes: 1, ofTwo: 1, ofFour: 1 },
    { algorithm: "ffsplit", votes: 2, ofTwo: 2, ofFour: 2 },
  ])("adapt the $votes votes of a device as $algorithm needs", ({ algorithm, votes, ofTwo, ofFour }) => {
    const lines = (nodes: number, own: number) =>
      `\nexpected_votes: ${nodes + own}\ndevice {\nmodel: net\nvotes: ${own}\nnet {\nalgorithm: ${algorithm}\n}\n}\n`;
    const text = THREE.replace("provider:", `${lines(3, votes)}provider:`);
    expect(removeNode(text, "gamma")).toContain(lines(2, ofTwo));
    expect(addNode(text, node("delta", 4))).toContain(lines(4, ofFour));
  });

  it.each(["beta", "192.0.2.2", "5"])(
    "restore the file, but for its version and its highest id, by removing %s again",
    (name) => {
      expect(removeNode(TWO, name)).toBe(setValue(withConfigVersion(ONE, 9n), "nodelist.highest_nodeid", 5));
    },
  );

  it("add config_version to a file that has none, and keep its line ends", () => {
    const text = withConfigVersion(ONE, 0n).replaceAll("\n", "\r\n");
    expect(withConfigVersion(text, 7n)).toBe(ONE.replaceAll("\n", "\r\n"));
  });

  it.each([
    [node("alpha", 2), "already has a node named alpha"],
    [node("beta", 1), "The address 192.0.2.1 already belongs to node alpha"],
    [{ name: "beta", addresses: ["192.0.2.2"] }, "expected 2, but beta has 1"],
    [{ ...node("beta", 2), nodeId: 4 }, "The node id 4 already belongs to node alpha"],
    [{ ...node("beta", 2), nodeId: 0 }, "0 is not a valid node id"],
    [node("beta\nnodeid: 9", 2), "is not a valid name or address"],
  ])("refuse to add %j", (added, reason) => {
    expect(() => addNode(ONE, added)).toThrow(reason);
  });

  it("refuse to remove an unknown node or the last one", () => {
    expect(() => removeNode(TWO, "gamma")).toThrow("no node gamma. Its nodes are: alpha, beta.");
    expect(() => removeNode(ONE, "alpha")).toThrow("last node");
  });
});

describe("setValue", () => {
  it("adds, changes and removes only the line of the key", () => {
    const added = setValue(ONE, "totem.token", 5000);
    expect(added).toBe(ONE.replace("7\n", "7\n  token: 5000\n"));
    expect(setValue(added, "totem.token", "800")).toBe(added.replace("5000", "800"));
    expect(setValue(added, "totem.token", null)).toBe(ONE);
  });

  it("adds missing sections in the style of the file, but not to remove a key", () => {
    expect(setValue(ONE, "resources.system.poll", 1)).toBe(
      `${ONE}resources {\n  system {\n    poll: 1\n  }\n}\n`,
    );
    expect(setValue(ONE, "logging.debug", null)).toBe(ONE);
  });

  it("removes a whole subsection, and every line of a repeated key", () => {
    expect(setValue(setValue(ONE, "quorum.device.net.host", "q"), "quorum.device", null)).toBe(ONE);
    expect(setValue(ONE.replace("7\n", "7\ntoken: 1\ntoken: 2\n"), "totem.token", null)).toBe(ONE);
  });

  it("refuses an edit that changes how another line is read", () => {
    const legacy = "totem {\ninterface {\nringnumber: 1\nttl: 2\n}\n}\n";
    expect(() => setValue(legacy, "totem.transport", "knet")).toThrow("also change totem.interface.1.ttl");
  });

  it("writes numbers that are read without their type", () => {
    const keys = parseConfig(setValue(ONE, "uidgid.config.uid.7", 1));
    const names = ["totem.version", "totem.config_version", "uidgid.config.uid.7", "quorum.provider"];
    expect(names.map((key) => keys.number(key))).toEqual([2, 7, 1, undefined]);
  });

  it("selects a node by its position, and an interface by its link number", () => {
    expect(setValue(THREE, "nodelist.node.1.name", "b")).toBe(THREE.replace("beta", "b"));
    expect(setValue(THREE, "nodelist.node.1.name", null)).toBe(THREE.replace("    name: beta\n", ""));
    const linked = setValue(ONE, "totem.interface.2.ttl", 1);
    expect(setValue(linked, "totem.interface.2.mcastport", 5407)).toContain(
      "  interface {\n    linknumber: 2\n    ttl: 1\n    mcastport: 5407\n  }\n",
    );
  });

  it.each([
    ["nodelist.node.name", "b", "as in nodelist.node.0.name"],
    ["totem.interface.mcastport", null, "as parseConfig does"],
    ["totem.interface.0.colour", "red", "would not give the requested result"],
    ["totem.cluster_name", " padded", "would not give the requested result"],
    ["nodelist.node.0", null, "would not give the requested result"],
    ["logging.logger_subsys.CPG.subsys", "CFG", "would not give the requested result"],
    ["nodelist.node.2.name", "b", "no section nodelist.node.2"],
    ["totem.cluster_name", "a\ntoken: 1", "must not contain a line break"],
    ["totem.token", "soon", "parser error"],
    ["token", "1", 'key must be a path such as "totem.token"'],
  ])("refuses %s: %j", (key, value, reason) => {
    expect(() => setValue(TWO, key, value)).toThrow(reason);
  });
});
