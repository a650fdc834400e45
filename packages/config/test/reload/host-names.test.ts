import { assert, describe, expect, it } from "vitest";
import { evaluate } from "../../src/evaluation/evaluate.ts";
import { ringMembers } from "../../src/evaluation/ring-options.ts";
import { parseConfiguration } from "../../src/parser/parse-configuration.ts";
import { address } from "../ip-literal.ts";
import { environmentOf, ReloadHarness } from "./reload-harness.ts";

const HOSTS = { one: "10.66.0.1", two: "10.66.0.2" };

function resolving(hosts: Readonly<Record<string, string>>) {
  const resolve = (name: string) => (hosts[name] === undefined ? [] : [address(hosts[name])]);
  return environmentOf("one", ["10.66.0.1"], { resolve });
}

const file = (second = "nodeid: 2\nring0_addr: two", transport = "udpu") =>
  `totem {\nversion: 2\ncluster_name: c\ntransport: ${transport}\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: one\n}\nnode {\n${second}\n}\n}\n`;

describe("a name that does not resolve at the start", () => {
  function start(text: string, hosts: Readonly<Record<string, string>>, { allowUnresolved = true } = {}) {
    const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
    const map = parseConfiguration({ main, uidgid: [] }, { userId: () => null, groupId: () => null });
    return evaluate(map, resolving(hosts), { allowUnresolved });
  }

  it.each(["udpu", "knet"])("leaves another node without an address over %s", (transport) => {
    const { configuration } = start(file(undefined, transport), { one: HOSTS.one });
    assert(configuration);
    expect(ringMembers(configuration)).toEqual([
      { nodeId: 1, addresses: [HOSTS.one] },
      { nodeId: 2, addresses: [null], names: ["two"] },
    ]);
  });

  it.each([
    {
      when: "by default",
      evaluation: start(file(), { one: HOSTS.one }, { allowUnresolved: false }),
      text: "address 'two'",
    },
    { when: "for this node", evaluation: start(file(), { two: HOSTS.two }), text: "address 'one'" },
    {
      when: "if the node id comes from it",
      evaluation: start(file("ring0_addr: two"), { one: HOSTS.one }),
      text: "address two has no nodeid",
    },
    {
      when: "over udp",
      evaluation: start(file(undefined, "udp"), { one: HOSTS.one }),
      text: "address 'two'",
    },
    {
      when: "if it is a mistyped address",
      evaluation: start(file("nodeid: 2\nring0_addr: 10.66.0.256"), HOSTS),
      text: "0.256'",
    },
  ])("is an error $when", ({ evaluation, text }) => {
    expect(evaluation.error?.message).toContain(text);
  });
});

describe("a reload", () => {
  it.each<[what: string, hosts: Record<string, string>]>([
    ["another node's name has moved", { ...HOSTS, two: "10.66.0.22" }],
    ["no name resolves", {}],
  ])("succeeds when %s", (_what, hosts) => {
    const harness = new ReloadHarness(file(), resolving(HOSTS));
    expect(harness.reload(file(), resolving(hosts))).toEqual({ ok: true, unapplied: [] });
    expect(harness.node.running.bindAddress).toEqual(HOSTS.one);
    expect(harness.logLines).toEqual([]);
  });

  it("keeps this node's address when its own name has moved, and says so", () => {
    const harness = new ReloadHarness(file(), resolving(HOSTS));
    expect(harness.reload(file(), resolving({ ...HOSTS, one: "10.66.0.11" })).ok).toBe(true);
    expect(harness.node.running.members[0]!.address).toBe(HOSTS.one);
    expect(harness.logLines).toEqual([
      "warning [CFG   ] The name one of this node resolves to 10.66.0.11, but this node uses 10.66.0.1 until it is restarted",
    ]);
  });

  it("accepts the address that a name has moved to in place of the name, but no other", () => {
    const members = [{ nodeId: 2, addresses: ["10.66.0.22"] }];
    const harness = Object.assign(new ReloadHarness(file(), resolving(HOSTS)), { members });
    expect(harness.reload(file(`nodeid: 2\nring0_addr: ${HOSTS.two}`)).ok).toBe(false);
    expect(harness.logLines[0]).toContain("keeps the address 10.66.0.22, although the file has 10.66.0.2.");
    expect(harness.reload(file("nodeid: 2\nring0_addr: 10.66.0.22")).ok).toBe(true);
  });
});
