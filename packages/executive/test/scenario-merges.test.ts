import { C_CPG_BEHAVIOUR, type CpgBehaviour } from "@corosync/cpg/internal";
import { describe, expect, it } from "vitest";
import { CpgCluster } from "./cpg-cluster.ts";
import { RecordedScenario } from "./recorded-scenario.ts";

/** Merges nodes 1 and 2 (clients A, B and X) with node 3 (client C), and returns before they have synchronized. */
async function merge(behaviour?: CpgBehaviour): Promise<CpgCluster> {
  const cluster = new CpgCluster(behaviour === undefined ? {} : { behaviour });
  await cluster.start(1, 2, 3);
  cluster.bus.install([1, 2]);
  cluster.form([3]);
  for (const [name, node] of Object.entries({ A: 1, B: 2, X: 2, C: 3 })) {
    cluster.connect(name, node).join("g");
    cluster.settle();
  }
  cluster.take();
  cluster.bus.install([1, 2, 3]);
  return cluster;
}

/** The two recorded merges: X dies before node 2's joinlist, and after the activation. */
function recorded(): { early: Record<string, string[]>; late: Record<string, string[]> } {
  const scenario = new RecordedScenario("scenario-during-sync.json");
  for (const skip of ["nodes", "node 3", "same"]) scenario.step(skip);
  return { early: scenario.step("merge"), late: scenario.step("merge") };
}

/**
 * Sorts each list in each event, so that a comparison ignores the order of the processes in it. That order follows
 * from the order of the joinlists, of which the recording shows only one.
 */
function inAnyOrder(events: string[] | undefined): string[] | undefined {
  const betweenBrackets = /(?<=\[)[^\]]*/g;
  const sortList = (list: string) => list.split(",").sort().join(",");
  return events?.map((event) => event.replace(betweenBrackets, sortList));
}

describe("a process dies while two partitions merge (8.5)", () => {
  it("in C, before its node's joinlist: the other side sees an unknown process leave", async () => {
    const cluster = await merge(C_CPG_BEHAVIOUR);
    cluster.client("X").close();
    cluster.settle(1);
    const { C } = cluster.take();
    expect({ C }).toEqual(recorded().early);
  });

  it("ours leaves after the merge, whenever in it the process died", async () => {
    for (const rotations of [0, 1, 2, 3]) {
      const cluster = await merge();
      for (let i = 0; i < rotations; i++) cluster.bus.rotate(3);
      cluster.client("X").close();
      cluster.settle(1);
      const { A, C } = cluster.take();
      const late = recorded().late;
      expect(inAnyOrder(A), `after ${rotations} rotations`).toEqual(inAnyOrder(late["A"]));
      expect(inAnyOrder(C), `after ${rotations} rotations`).toEqual(inAnyOrder(late["C"]));
    }
  });
});

describe("a daemon ends while clients are connected (8.1)", () => {
  it("each of them leaves, the newest first, and then the node", async () => {
    const cluster = await CpgCluster.running([1, 2, 3]);
    for (const [name, node] of Object.entries({ A: 1, C0: 3, C1: 3, C2: 3 })) {
      cluster.connect(name, node).join("g");
      cluster.settle();
    }
    cluster.take();
    const closing = cluster.node(3).executive.close();
    cluster.settle();
    await closing;
    cluster.kill(3);
    cluster.form([1, 2]);
    const scenario = new RecordedScenario("api-behaviour.json");
    expect(cluster.take()["A"]).toEqual(scenario.last("SIGTERM of a daemon")["A"]);
  });

  it("one that dies and is back within the token timeout: one change of processes, none of nodes", async () => {
    const cluster = await CpgCluster.running([1, 2, 3]);
    for (const [name, node] of Object.entries({ A: 1, C: 3 })) {
      cluster.connect(name, node).join("g");
      cluster.settle();
    }
    cluster.take();
    cluster.kill(3);
    await cluster.start(3);
    cluster.form([1, 2, 3]);
    expect(cluster.take()["A"]).toEqual(["confchg[g] m[A] l[C/NODEDOWN] j[]", "totem 1,2,3"]);
  });
});
