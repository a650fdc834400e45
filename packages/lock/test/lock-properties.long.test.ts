import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { LockCluster, type LockNode, type LockRequest } from "./lock-cluster.ts";

const SIZE = 5;
const NAMES = ["a", "b"];

type Action =
  | { readonly do: "acquire"; readonly node: number; readonly name: number; readonly wait: boolean }
  | { readonly do: "release" | "close" | "send" | "restart"; readonly node: number }
  | { readonly do: "step"; readonly node: number; readonly count: number }
  | { readonly do: "form"; readonly groups: readonly number[]; readonly safe: number }
  | { readonly do: "settle" | "wait" };

const node = fc.integer({ min: 1, max: SIZE });
const action: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constant("acquire" as const), node, name: fc.nat(1), wait: fc.boolean() }),
  },
  { weight: 4, arbitrary: fc.record({ do: fc.constantFrom("release", "close", "send", "send"), node }) },
  {
    weight: 8,
    arbitrary: fc.record({ do: fc.constant("step" as const), node, count: fc.integer({ min: 1, max: 12 }) }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant("restart" as const), node }) },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant("form" as const),
      groups: fc.array(fc.nat(2), { minLength: SIZE, maxLength: SIZE }),
      safe: fc.nat(60),
    }),
  },
  { weight: 2, arbitrary: fc.constant({ do: "settle" as const }) },
  { weight: 1, arbitrary: fc.constant({ do: "wait" as const }) },
);

interface Grant {
  readonly token: bigint;
  readonly ring: number;
}

/** Drives a cluster and checks the events that clients receive. */
class Watch {
  readonly cluster = new LockCluster(SIZE);
  readonly #grants = new Map<string, Grant[]>();
  readonly #tokens = new Set<bigint>();
  readonly #seen = new WeakSet<LockRequest>();

  run(actions: readonly Action[]): void {
    this.cluster.form([1, 2, 3, 4, 5]);
    for (const one of actions) {
      this.#act(one);
      this.#check();
    }
    // Finally all nodes merge and the holders keep releasing, until every request has had its turn.
    this.cluster.form([1, 2, 3, 4, 5]);
    this.cluster.passLease();
    this.#check();
    for (let round = 0; round < 400 && this.#letGo(); round++) {
      this.cluster.settle();
      this.#check();
      this.#checkStatus();
    }
    const left = [...this.#wanted()].filter(({ one }) => one.state === "asked" || one.state === "held");
    expect(left.map(({ of, one }) => `node ${of.nodeId}: ${one.name} ${one.state}`)).toEqual([]);
  }

  #act(one: Action): void {
    const { cluster } = this;
    switch (one.do) {
      case "acquire": {
        const { clients } = cluster.node(one.node);
        const client = clients.find(({ open }) => open) ?? cluster.node(one.node).connect();
        client.acquire(NAMES[one.name]!, one.wait);
        break;
      }
      case "release":
        for (const client of cluster.node(one.node).clients)
          for (const wanted of client.wanted) if (wanted.state === "held") client.release(wanted);
        break;
      case "close":
        for (const client of cluster.node(one.node).clients) client.close();
        break;
      case "send":
        cluster.node(one.node).send();
        break;
      case "step":
        for (let i = 0; i < one.count; i++) cluster.step(cluster.node(one.node));
        break;
      case "restart":
        cluster.restart(one.node);
        this.#reform(one.node);
        break;
      case "form":
        for (let group = 0; group < 3; group++) {
          const ids = one.groups.flatMap((of, index) => (of === group ? [index + 1] : []));
          if (ids.length > 0) cluster.install(ids, one.safe);
        }
        break;
      case "wait":
        cluster.passLease();
        break;
      default:
        cluster.settle();
    }
  }

  /** Puts a restarted node in a ring of its own. Its former ring continues without it. */
  #reform(id: number): void {
    const rings = new Set([...this.cluster.nodes.values()].map(({ ring }) => ring));
    for (const ring of rings) {
      const here = [...this.cluster.nodes.values()].filter((one) => one.ring === ring && one.nodeId !== id);
      if (ring?.members.includes(id) && here.length > 0) this.cluster.form(here.map((one) => one.nodeId));
    }
    this.cluster.form([id]);
  }

  *#wanted() {
    for (const of of this.cluster.nodes.values())
      for (const client of of.clients) for (const one of client.wanted) yield { of, client, one };
  }

  #check(): void {
    const holders = new Map<string, number>();
    for (const { of, one } of this.#wanted()) {
      if (one.token !== 0n && !this.#seen.has(one)) this.#granted(one, of);
      if (one.state !== "held" || of.synchronizing) continue;
      const lockInRing = `${one.name} in ring ${of.ring!.id.sequence}`;
      holders.set(lockInRing, (holders.get(lockInRing) ?? 0) + 1);
    }
    for (const [lockInRing, count] of holders) expect(count, `holders of ${lockInRing}`).toBe(1);
  }

  #granted(one: LockRequest, of: LockNode): void {
    const { ring } = one;
    this.#seen.add(one);
    const overtaken = of.clients.flatMap(({ wanted }) =>
      wanted.filter(({ name, state, wait, order }) => {
        return name === one.name && wait && state === "asked" && order < one.order;
      }),
    );
    expect(overtaken, "requests of the same node that were overtaken").toEqual([]);
    expect(this.#tokens.has(one.token), `token ${one.token} again`).toBe(false);
    this.#tokens.add(one.token);
    const grants = this.#grants.get(one.name) ?? [];
    // A node that lags behind reports grants late, but those belong to older rings.
    for (const other of grants) if (other.ring <= ring) expect(one.token > other.token).toBe(true);
    grants.push({ token: one.token, ring });
    this.#grants.set(one.name, grants);
  }

  /** Checks that all nodes report the same status for each lock, and that its holder agrees. */
  #checkStatus(): void {
    for (const name of NAMES) {
      const held = [...this.#wanted()].filter(({ one }) => one.name === name && one.state === "held");
      const expected = held.map(({ of, one }) => ({ nodeId: of.nodeId, token: one.token }))[0];
      for (const of of this.cluster.nodes.values()) {
        const { nodeId, token } = of.status(name);
        expect({ nodeId, token }).toEqual(expected ?? { nodeId: 0, token: 0n });
      }
    }
  }

  /** @returns whether anybody held a lock */
  #letGo(): boolean {
    const held = [...this.#wanted()].filter(({ one }) => one.state === "held");
    for (const { client, one } of held) client.release(one);
    return held.length > 0;
  }
}

describe("locks under any order of requests, deliveries, partitions, merges and restarts", () => {
  it("have one holder per ring, increasing tokens, the same state everywhere, and no endless wait", async () => {
    await fc.assert(
      fc.property(fc.array(action, { minLength: 20, maxLength: 150, size: "max" }), (actions) =>
        new Watch().run(actions),
      ),
      { numRuns: 200 },
    );
  });
});
