import type { ServiceEngine } from "@corosync/engine";
import type { QuorumEngineOptions, QuorumProvider } from "@corosync/quorum";
import { describe, expect, it } from "vitest";
import { QuorumNode } from "./quorum-node.ts";

const CURRENT = 1;
const CHANGES = 2;
const CHANGES_ONLY = 4;
const INVALID_PARAM = 7;
const EXIST = 14;

/** A provider that is controlled by the test. */
function provider(start: ServiceEngine["start"] = ({ quorum }) => quorum.provide()): QuorumEngineOptions {
  const engine: ServiceEngine = {
    id: 5,
    name: "corosync_votequorum",
    description: "votes",
    subsystem: "VOTEQ",
    ipcName: null,
    unloadPriority: 2,
    requests: [],
    messages: [],
    sync: null,
    start,
  };
  return { providers: { corosync_votequorum: () => engine } };
}

const withVotes = () => new QuorumNode("corosync_votequorum", provider()).begin();

describe("quorum provider (spec services-quorum-cmap-cfg 2.1)", () => {
  it("absent: always quorate, with an empty view and no type", () => {
    const node = new QuorumNode(null).begin();
    const client = node.client("c");
    expect(client.answer(bare(0))).toEqual({ id: 0, error: 1, value: 1 });
    expect(client.answer(bare(3))).toEqual({ id: 4, error: 1, value: 0 });
    client.track(CURRENT);
    expect(node.taken()).toEqual(["c v0 true 0 []"]);
    expect(node.log).toEqual([]);
  });

  it("known: it is loaded, and the node is not quorate until it reports so", () => {
    const node = withVotes();
    expect(node.loaded).toEqual(["corosync_votequorum"]);
    expect(node.log).toEqual(["notice Using quorum provider corosync_votequorum"]);
    const client = node.client("c");
    expect(client.answer(bare(0))).toEqual({ id: 0, error: 1, value: 0 });
    expect(client.answer(bare(3))).toEqual({ id: 4, error: 1, value: 1 });
  });

  it.each(["corosync_nosuch", "toString"])("unknown: %s is rejected", (name) => {
    const node = new QuorumNode(name, provider());
    expect(() => node.begin()).toThrow(`There is no quorum provider "${name}"`);
    expect(node.log).toEqual([
      `notice Using quorum provider ${name}`,
      `crit Cannot start the quorum provider ${name}.`,
    ]);
  });

  it("no service: it starts on the host of the quorum service, and nothing is loaded", () => {
    const corosync_ykd: QuorumProvider = ({ quorum }) => {
      quorum.provide();
      return null;
    };
    const node = new QuorumNode("corosync_ykd", { providers: { corosync_ykd } }).begin();
    expect([node.loaded, node.quorum.hasProvider]).toEqual([[], true]);
  });

  it("failing: its error is reported as the reason", () => {
    const refusing = provider(() => {
      throw new Error("configuration error: no votes");
    });
    const node = new QuorumNode("corosync_votequorum", refusing);
    expect(() => node.begin()).toThrow("configuration error: no votes");
    expect(node.log.at(-1)).toBe("crit Cannot start the quorum provider corosync_votequorum.");
  });

  it("a report made during loading is not lost", () => {
    const node = new QuorumNode(
      "corosync_votequorum",
      provider(({ quorum }) => {
        quorum.provide();
        quorum.report([], true, { representative: 0, sequence: 0 });
      }),
    ).begin();
    expect(node.log.slice(1)).toEqual([
      "notice This node is within the primary component and will provide service.",
      "notice Members[0]:",
    ]);
  });
});

describe("log of the quorum service", () => {
  it("notifies clients of every synchronization and every report", () => {
    const node = withVotes();
    node.log.length = 0;
    node.form([1], [], false);
    node.form([1, 2, 3], [1], true);
    node.form([1, 3], [1], true);
    node.form([1], [1], false);
    expect(node.log).toEqual([
      "notice Sync members[1]: 1",
      "notice Sync joined[1]: 1",
      "notice Members[1]: 1",
      "notice Sync members[3]: 1 2 3",
      "notice Sync joined[2]: 2 3",
      "notice This node is within the primary component and will provide service.",
      "notice Members[3]: 1 2 3",
      "notice Sync members[2]: 1 3",
      "notice Sync joined[1]: 3",
      "notice Sync left[2]: 2 3",
      "notice Members[2]: 1 3",
      "notice Sync members[1]: 1",
      "notice Sync left[1]: 3",
      "notice This node is within the non-primary component and will NOT provide any services.",
      "notice Members[1]: 1",
    ]);
  });

  it("continues on a new line when the ids exceed 63 bytes", () => {
    const node = withVotes();
    node.log.length = 0;
    const members = Array.from({ length: 7 }, (_, i) => 4_000_000_000 + i);
    node.quorum.report(members, false, { representative: 1, sequence: 4 });
    expect(node.log).toEqual([
      "notice Members[7]: 4000000000 4000000001 4000000002 4000000003 4000000004\\",
      "notice Members[7]: 4000000005 4000000006",
    ]);
  });
});

describe("trackers of the quorum service (spec services-quorum-cmap-cfg 2.3, 2.4)", () => {
  it("get the list of members at the synchronization and the quorum at the report, by their model", () => {
    const node = withVotes();
    const [old, young] = [node.client("v0"), node.client("v1")];
    expect(young.chooseModel(1)).toEqual({ id: 5, error: 1, value: 1 });
    expect(old.track(CHANGES)).toEqual({ id: 1, error: 1, value: null });
    young.track(CHANGES);
    expect(node.taken()).toEqual(["v0 v0 false 0 []", "v1 nodes 0.0 [] +[] -[]", "v1 v1 false 0.0 []"]);
    node.form([1], [], false);
    node.form([1, 2], [1], true);
    expect(node.taken()).toEqual([
      "v1 nodes 1.4 [1] +[1] -[]",
      "v1 v1 false 1.4 [1]",
      "v0 v0 false 4 [1]",
      "v1 nodes 1.8 [1,2] +[2] -[]",
      "v1 v1 true 1.8 [1,2]",
      "v0 v0 true 8 [1,2]",
    ]);
  });

  it("get the current state again, and an error, when they track twice", () => {
    const node = withVotes();
    node.form([1, 2], [], true);
    const client = node.client("c");
    client.chooseModel(1);
    client.track(CHANGES_ONLY);
    expect(node.taken()).toEqual([]);
    expect(client.track(CURRENT).error).toBe(EXIST);
    expect(node.taken()).toEqual(["c nodes 1.4 [1,2] +[] -[]", "c v1 true 1.4 [1,2]"]);
    expect(node.engine.trackerCount).toBe(1);
  });

  it("get no more events after they stop or disconnect; stopping always succeeds", () => {
    const node = withVotes();
    const [a, b] = [node.client("a"), node.client("b")];
    a.track(CHANGES_ONLY);
    b.track(CHANGES_ONLY);
    expect(a.answer(bare(2))).toEqual({ id: 2, error: 1, value: null });
    expect(a.answer(bare(2)).error).toBe(1);
    b.close();
    node.form([1], [], true);
    expect(node.taken()).toEqual([]);
    expect(node.engine.trackerCount).toBe(0);
  });

  it("are not registered when they ask only for the current state", () => {
    const node = withVotes();
    const client = node.client("c");
    client.track(CURRENT);
    node.taken();
    node.form([1], [], true);
    expect(node.taken()).toEqual([]);
  });

  it("an aborted synchronization does not affect the lists of the next one", () => {
    const node = withVotes();
    const client = node.client("c");
    client.chooseModel(1);
    node.form([1, 2], [], true);
    client.track(CHANGES_ONLY);
    node.engine.sync!.init({
      transitional: [1],
      members: [1],
      ringId: { representative: 1, sequence: 90 },
    });
    node.engine.sync!.abort();
    node.form([1, 2], [1], true);
    expect(node.taken()[0]).toBe("c nodes 1.8 [1,2] +[2] -[2]");
  });
});

describe("hostile requests to the quorum service", () => {
  it.each([
    ["trackstart without flags", 1],
    ["model_gettype without a model", 4],
  ])("%s is invalid", (_, id) => {
    expect(withVotes().client("c").answer(bare(id)).error).toBe(INVALID_PARAM);
  });

  it("an unknown model is invalid, and the old one stays", () => {
    const node = withVotes();
    const client = node.client("c");
    client.chooseModel(1);
    expect(client.chooseModel(2)).toEqual({ id: 5, error: INVALID_PARAM, value: 1 });
    client.track(CURRENT);
    expect(node.taken().at(-1)).toBe("c v1 false 0.0 []");
    expect(node.log.at(-1)).toBe("error A client asked for the unknown quorum model 2");
  });

  it("a request without a model is logged", () => {
    const node = withVotes();
    node.client("c").answer(bare(4));
    expect(node.log.at(-1)).toBe("error A client sent a quorum_model_type request without a model");
  });

  it("unknown flags are accepted and ignored", () => {
    const node = withVotes();
    expect(node.client("c").track(0xffff_fff8).error).toBe(1);
    expect(node.taken()).toEqual([]);
    expect(node.engine.trackerCount).toBe(0);
  });
});

function bare(id: number): Uint8Array {
  const bytes = new Uint8Array(16);
  new DataView(bytes.buffer).setInt32(0, id, true);
  new DataView(bytes.buffer).setInt32(8, 16, true);
  return bytes;
}
