import { CS_OK } from "@corosync/ipc/internal";
import * as fc from "fast-check";
import { assert, describe, expect, it } from "vitest";
import { CpgCluster } from "./cpg-cluster.ts";

const NODES = [1, 2, 3];

type Action =
  | { readonly kind: "join" | "leave" | "close" | "send"; readonly client: number }
  | { readonly kind: "rotate"; readonly first: number }
  | { readonly kind: "catchUp"; readonly node: number; readonly count: number }
  | { readonly kind: "split"; readonly alone: number; readonly safe: number }
  | { readonly kind: "heal"; readonly safe: number };

const node = fc.constantFrom(...NODES);
const safe = fc.nat(30);
const action: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constantFrom("join", "leave", "close", "send", "send" as const),
      client: fc.nat(5),
    }),
  },
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("rotate" as const), first: node }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("catchUp" as const), node, count: fc.nat(5) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("split" as const), alone: node, safe }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("heal" as const), safe }) },
);

/** Six clients, two per node, that connect and disconnect, each with its own pid. */
class Run {
  readonly cluster = new CpgCluster();
  #incarnation = 0;
  /** The clients, each with its name, its node and the number of messages it has sent. */
  readonly clients = new Map<number, { name: string; nodeId: number; sent: number }>();

  async start(): Promise<void> {
    await this.cluster.start(...NODES);
    this.cluster.form(NODES);
  }

  act(action: Action): void {
    const { bus } = this.cluster;
    if (action.kind === "rotate") bus.rotate(action.first);
    else if (action.kind === "catchUp") bus.catchUp(this.cluster.bus.node(action.node), action.count);
    else if (action.kind === "heal") bus.install(NODES, action.safe);
    else if (action.kind === "split") {
      bus.install([action.alone], action.safe);
      bus.install(
        NODES.filter((id) => id !== action.alone),
        action.safe,
      );
    } else this.#actClient(action.kind, action.client);
  }

  #actClient(kind: "join" | "leave" | "close" | "send", index: number): void {
    const known = this.clients.get(index);
    if (known === undefined) {
      const nodeId = NODES[index % NODES.length]!;
      const name = `c${index}.${this.#incarnation}`;
      this.#incarnation++;
      this.clients.set(index, { name, nodeId, sent: 0 });
      this.cluster.connect(name, nodeId).join("g");
      return;
    }
    const client = this.cluster.client(known.name);
    if (kind === "send") {
      client.send(`${known.name} ${known.sent}`);
      known.sent++;
    } else if (kind === "leave") client.leave("g");
    else if (kind === "close") {
      client.close();
      this.clients.delete(index);
    }
  }
}

/** The events since the last ring of all nodes formed, in the notation of the test clients. */
function sinceLastMerge(events: readonly string[]): string[] {
  return events.slice(events.lastIndexOf(`totem ${NODES}`) + 1);
}

/** Whether a change such as `confchg[g] m[A,B] l[] j[B/JOIN]` has the client among its members. */
function listsClient(change: string, name: string): boolean {
  return change.includes(`${name},`) || change.includes(`${name}]`);
}

describe("whatever happens to the ring and its clients", () => {
  it("members in one ring see one order, and all nodes agree on who is in the group", {
    tags: "slow",
  }, async () => {
    await fc.assert(
      fc.property(fc.array(action, { minLength: 10, maxLength: 80 }), async (actions) => {
        const run = new Run();
        await run.start();
        for (const step of actions) run.act(step);
        run.cluster.form(NODES);
        run.cluster.take();
        // For the comparison, add one permanent client per node, then repeat the actions without partitions.
        for (const id of NODES) run.cluster.connect(`watch${id}`, id).join("g");
        run.cluster.settle();
        run.cluster.take();
        for (const step of actions) if (step.kind !== "split" && step.kind !== "heal") run.act(step);
        run.cluster.form(NODES);
        const events = run.cluster.take();
        expect(events["watch2"]).toEqual(events["watch1"]);
        expect(events["watch3"]).toEqual(events["watch1"]);
        for (const line of sinceLastMerge(events["watch1"] ?? [])) expect(line).not.toContain("NODEUP");
        // These joins cause changes, which list the group's final members.
        for (const id of NODES) run.cluster.connect(`last${id}`, id).join("g");
        run.cluster.settle();
        const lastChange = run.cluster.take()["watch1"]?.at(-1);
        assert(lastChange);
        for (const { name } of run.clients.values()) {
          const client = run.cluster.client(name);
          const [joinResult, ...leaveResults] = client.results;
          const isMember = joinResult === CS_OK && !leaveResults.includes(CS_OK);
          expect(listsClient(lastChange, name), name).toBe(isMember);
        }
      }),
      { numRuns: 40 },
    );
  });
});
