import { protocol } from "@corosync/votequorum/internal";
import { describe, expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import { configuration, type QuorumKeys, VoteNode } from "./vote-node.ts";

const start = (quorum: QuorumKeys, votes: readonly number[]) => new VoteNode(1, configuration(votes, quorum));
const device = { "device.model": "net" };

describe("a configuration that votequorum refuses to start with (spec services-quorum-cmap-cfg 3.3)", () => {
  it.each<[string, QuorumKeys, number[], string]>([
    ["E1", {}, [], "votequorum needs a nodelist or quorum.expected_votes"],
    ["E2", { ...device, two_node: 1 }, [1, 1], "two_node cannot be combined with quorum.device"],
    [
      "E3",
      { auto_tie_breaker: 1, last_man_standing: 1, wait_for_all: 0 },
      [1, 1, 1],
      "with an odd number of votes, auto_tie_breaker and last_man_standing need wait_for_all",
    ],
    [
      "E4",
      { ...device, last_man_standing: 1 },
      [1, 1],
      "last_man_standing cannot be combined with quorum.device",
    ],
    [
      "E5",
      { ...device, auto_tie_breaker: 1 },
      [1, 1],
      "auto_tie_breaker cannot be combined with quorum.device",
    ],
    [
      "E6",
      { ...device, allow_downscale: 1 },
      [1, 1],
      "allow_downscale cannot be combined with quorum.device",
    ],
    [
      "E7",
      { ...device, expected_votes: 3 },
      [1, 1],
      "quorum.device.votes is missing, and has no default with quorum.expected_votes",
    ],
    [
      "E8",
      device,
      [2, 1],
      "quorum.device.votes is missing, and has a default only if each node has one vote",
    ],
    [
      "E9",
      { ...device, "device.votes": 2, expected_votes: 3 },
      [1, 1],
      "expected_votes must exceed quorum.device.votes by at least 2",
    ],
  ])("%s", (_, quorum, votes, reason) => {
    expect(() => start(quorum, votes)).toThrow(`configuration error: ${reason}`);
  });

  it("an expected votes tracking file that can be neither read nor created", () => {
    const expectedVotesStore = {
      load: () => {
        throw new Error("EACCES");
      },
      save: () => undefined,
    };
    const create = () =>
      new VoteNode(1, configuration([1], { expected_votes_tracking: 1 }), { expectedVotesStore });
    expect(create).toThrow("Cannot read ev_tracking in the state directory");
  });
});

describe("the configuration at startup", () => {
  const atbType = (node: VoteNode) => node.map.number("runtime.votequorum.atb_type", "u32");

  it.each<[string, string | null, number]>([
    ["lowest unless a node is named", null, 1],
    ["lowest", "lowest", 1],
    ["highest", "highest", 2],
    ["ids with blanks between", " 4\t2 ", 3],
    ["ids up to the first word that is none", "4 x 2", 3],
    ["nothing that makes sense", "middle", 0],
    ["a zero", "0 4", 0],
  ])("auto_tie_breaker_node: %s", (_, text, type) => {
    const node = start(
      text === null ? { auto_tie_breaker: 1 } : { auto_tie_breaker: 1, auto_tie_breaker_node: text },
      [1, 1],
    );
    expect(atbType(node)).toBe(type);
    expect(
      node.log.some((line) =>
        line.startsWith("warning auto_tie_breaker is ignored: auto_tie_breaker_node must be"),
      ),
    ).toBe(type === 0);
  });

  it("warns of auto_tie_breaker_node without auto_tie_breaker", () => {
    const node = start({ auto_tie_breaker_node: "4" }, [1, 1]);
    expect(node.log).toContain("warning auto_tie_breaker_node has no effect without auto_tie_breaker");
    expect(atbType(node)).toBeUndefined();
  });

  it("counts votes, not nodes, for whether the cluster is odd", () => {
    expect(atbType(start({ auto_tie_breaker: 1 }, [2, 1]))).toBe(0);
    expect(atbType(start({ auto_tie_breaker: 1 }, [2, 1, 1]))).toBe(1);
    expect(atbType(start({ auto_tie_breaker: 1, wait_for_all: 1 }, [2, 1]))).toBe(1);
  });

  it("defaults a device's votes to one less than the nodes' total", () => {
    const node = start(device, [1, 1, 1, 1]);
    expect(node.client().info()).toMatchObject({ expectedVotes: 7, deviceVotes: 3 });
  });

  it.each<[QuorumKeys, number, boolean]>([
    [{}, 4, true],
    [{}, 3, false],
    [{ expected_votes: 4 }, 4, false],
    [{ ...device, "device.votes": 2 }, 5, false],
  ])("with three nodes, %o and %i tracked votes, warns of the file: %s", (quorum, tracked, warns) => {
    const expectedVotesStore = { load: () => tracked, save: () => undefined };
    const map = configuration([1, 1, 1], { expected_votes_tracking: 1, ...quorum });
    const node = new VoteNode(1, map, { expectedVotesStore });
    expect(node.log.join().includes(`${tracked} votes, from the file ev_tracking`)).toBe(warns);
  });

  it("uses quorum.votes when there is no nodelist", () => {
    const info = start({ expected_votes: 5, votes: 3 }, []).client().info();
    expect(info).toMatchObject({ votes: 3, expectedVotes: 5, quorum: 3 });
  });

  it("marks keys that clients may not change as read-only", () => {
    const { map } = start({}, [1]);
    const marked = [
      "allow_downscale",
      "wait_for_all",
      "last_man_standing",
      "last_man_standing_window",
      "expected_votes_tracking",
      "auto_tie_breaker",
      "auto_tie_breaker_node",
    ];
    const free = ["expected_votes", "two_node", "device.votes", "cancel_wait_for_all"];
    expect([...marked, ...free].filter((key) => map.isReadOnly(`quorum.${key}`))).toEqual(marked);
  });
});

describe("changes at run time (spec services-quorum-cmap-cfg 3.10)", () => {
  /** Two nodes in a ring. */
  function pair(quorum: QuorumKeys = {}) {
    const cluster = new VoteCluster(2, quorum);
    cluster.boot(1, 2);
    cluster.form([1, 2]);
    return { cluster, one: cluster.nodes.get(1)!, two: cluster.nodes.get(2)! };
  }
  const expected = (node: VoteNode) => node.client().info().expectedVotes;

  it("of expected votes go to every node; deleting the key does nothing before the next change", () => {
    const { cluster, one, two } = pair();
    one.map.setNumber("quorum.expected_votes", "u32", 3);
    cluster.settle();
    expect([expected(one), expected(two)]).toEqual([3, 3]);
    one.map.delete("quorum.expected_votes");
    cluster.settle();
    expect([expected(one), expected(two)]).toEqual([3, 3]);
    one.map.setNumber("quorum.foo", "u8", 1);
    cluster.settle();
    expect([expected(one), expected(two)]).toEqual([2, 2]);
  });

  it("wait for the end of a reload, and are left alone when it failed", () => {
    const { cluster, one, two } = pair();
    one.map.setNumber("config.totemconfig_reload_in_progress", "u8", 1);
    one.map.setNumber("nodelist.node.0.quorum_votes", "u32", 2);
    expect(one.sent).toEqual([]);
    one.map.setNumber("config.reload_status", "i32", 7);
    one.map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
    expect(one.sent).toEqual([]);
    one.map.setNumber("config.totemconfig_reload_in_progress", "u8", 1);
    one.map.setNumber("config.reload_status", "i32", 1);
    one.map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
    expect(one.sent.map(({ fn }) => fn)).toEqual([0, 0, 1, 1]);
    cluster.settle();
    expect(two.client().info(1)).toMatchObject({ votes: 2, totalVotes: 3 });
  });

  it("of two_node also change wait_for_all if that is not set explicitly", () => {
    const { cluster, one } = pair();
    one.map.setNumber("quorum.two_node", "u8", 1);
    cluster.settle();
    const { INFO_FLAG } = protocol;
    expect(one.client().info()).toMatchObject({
      quorum: 1,
      flags: INFO_FLAG.twoNode | INFO_FLAG.waitForAll | INFO_FLAG.quorate,
    });
  });

  it("that are refused are logged, and the old values stay", () => {
    const { cluster, one } = pair({ wait_for_all: 1, last_man_standing: 1 });
    one.map.setString("quorum.device.model", "net");
    cluster.settle();
    expect(one.log).toContain(
      "crit configuration error: last_man_standing cannot be combined with quorum.device",
    );
    expect(one.log).toContain("crit The quorum device cannot be used with this configuration");
    expect(one.map.number("runtime.votequorum.qdevice_can_operate", "u8")).toBe(0);
    expect(one.client().info()).toMatchObject({ quorum: 2, totalVotes: 2 });
  });

  it("that give a node more than one vote switch last_man_standing off, and its open window closes", () => {
    const cluster = new VoteCluster(3, { last_man_standing: 1 });
    cluster.boot(1, 2, 3);
    cluster.form([1, 2, 3]);
    cluster.kill(3);
    cluster.form([1, 2]);
    const two = cluster.nodes.get(2)!;
    expect(two.timers).toHaveLength(1);
    cluster.nodes.get(1)!.map.setNumber("nodelist.node.0.quorum_votes", "u32", 2);
    cluster.settle();
    expect(two.timers).toEqual([]);
    expect(two.client().info().flags & protocol.INFO_FLAG.lastManStanding).toBe(0);
  });

  it("without nodelist and expected votes keep the present data", () => {
    const { cluster, one } = pair();
    one.map.setNumber("config.totemconfig_reload_in_progress", "u8", 1);
    for (const key of [...one.map.keys("nodelist.")]) one.map.delete(key);
    one.map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
    cluster.settle();
    expect(one.log).toContain("crit The previous vote settings remain in effect");
    expect(one.client().info()).toMatchObject({ expectedVotes: 2, votes: 1 });
  });

  it("cancel wait_for_all on all nodes, and reset the key", () => {
    const cluster = new VoteCluster(3, { wait_for_all: 1 });
    cluster.boot(1, 2);
    cluster.form([1, 2]);
    const two = cluster.nodes.get(2)!;
    expect(two.quorum.quorate).toBe(false);
    cluster.nodes.get(1)!.map.setNumber("quorum.cancel_wait_for_all", "u8", 1);
    cluster.settle();
    expect(cluster.nodes.get(1)!.map.number("quorum.cancel_wait_for_all", "u8")).toBe(0);
    expect([...cluster.nodes.values()].map(({ quorum }) => quorum.quorate)).toEqual([true, true]);
    expect(two.log).toContain("info wait_for_all was cancelled on node 1.");
  });
});
