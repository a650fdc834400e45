import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { leader, type MapChange, replicate, replicatedMap, type StateMachine } from "../src/index.ts";
import { MemoryCluster, type MemoryNode } from "./memory-cluster.ts";

const counter: StateMachine<{ sum: number }, number, number> = {
  initial: () => ({ sum: 0 }),
  apply: (state, command) => {
    if (command < 0) throw new RangeError("only upwards");
    state.sum += command;
    return state.sum;
  },
};

describe("a replicated state", () => {
  let ring: MemoryCluster;
  let nodes: MemoryNode[];
  beforeEach(async () => {
    ring = new MemoryCluster(3);
    nodes = await Promise.all([1, 2, 3].map((nodeId) => ring.start(nodeId)));
  });
  afterEach(() => ring.stop());

  it("begins with one program, and gives those that come later what there is", async () => {
    const one = await replicate(nodes[0]!.cluster, "sum", counter);
    expect(await one.propose(4)).toBe(4);
    const two = await replicate(nodes[1]!.cluster, "sum", counter);
    expect(two.state).toEqual({ sum: 4 });
    const results = await Promise.all([one.propose(1), one.propose(1), two.propose(1)]);
    expect(Math.max(...results)).toBe(7);
    await expect(two.propose(-1)).rejects.toThrow("only upwards");
    await one.close();
    expect(await two.propose(1)).toBe(8);
    await two.close();
  });

  it("gives each reader of a map a copy, so that modifying it changes no replica", async () => {
    await using map = await replicatedMap<number[]>(nodes[0]!.cluster, "lists");
    await map.set("a", [1]);
    map.get("a")!.push(2);
    for (const [, list] of map) list.push(3);
    expect(map.get("a")).toEqual([1]);
    expect(await map.compareAndSet("a", [1], [4])).toBe(true);
  });

  it("gives a flood of changes to a reader that takes them, and an error to one that does not", async () => {
    await using map = await replicatedMap<number>(nodes[0]!.cluster, "flood");
    const count = async (changes: AsyncIterable<MapChange<number>>) => {
      let sets = 0;
      for await (const { type } of changes)
        if (type === "set") sets++;
        else break;
      return sets;
    };
    const [taken, neglected] = [count(map.changes()), map.changes()];
    await map.update({ set: Object.fromEntries(Array.from({ length: 40_000 }, (_, i) => [i, i])) });
    await map.delete("0");
    expect(await taken).toBe(40_000);
    await expect(count(neglected)).rejects.toMatchObject({ code: "CS_ERR_NO_SPACE" });
  });

  it("refuses members that see the commands or the state in another way", async () => {
    const one = await replicate(nodes[0]!.cluster, "sum", counter);
    await one.propose(1);
    await expect(replicate(nodes[1]!.cluster, "sum", { ...counter, version: "2" })).rejects.toThrow(
      'CS_ERR_VERSION. the state is kept by version "" of the code, and this is "2"',
    );
    const restore = (): { sum: number } => {
      throw new RangeError("no sum");
    };
    await expect(
      replicate(nodes[1]!.cluster, "sum", { ...counter, snapshot: (state) => [state], restore }),
    ).rejects.toMatchObject({ code: "CS_ERR_VERSION", cause: { message: "no sum" } });
    expect(await one.propose(1)).toBe(2);
    await one.close();
  });

  it("takes a large state from another member when the first one dies half-way", async () => {
    const item = "x".repeat(100_000);
    let restart: Promise<unknown> | null = null;
    const list = (node: MemoryNode): StateMachine<string[], number, void> => ({
      initial: () => [],
      apply: (items, count) => void items.push(...Array<string>(count).fill(item)),
      *snapshot(items) {
        for (const [i, each] of items.entries()) {
          // A comparison of states does not read this far.
          if (i === 100) restart ??= node.die().then(() => ring.start(nodes.indexOf(node) + 1));
          yield each;
        }
      },
      restore: (items) => [...items],
    });
    const [one] = await Promise.all(
      nodes.slice(0, 2).map((node) => replicate(node.cluster, "list", list(node))),
    );
    await one!.propose(500);
    const joining = replicate(nodes[2]!.cluster, "list", list(nodes[2]!));
    expect((await joining).state).toHaveLength(500);
    expect(await restart).not.toBeNull();
  });

  it("hands over a state that is one long text, and refuses a command that fits into no message", async () => {
    const list = {
      initial: () => [] as string[],
      apply: (items: string[], item: string) => items.push(item),
    };
    const one = await replicate(nodes[0]!.cluster, "list", list);
    await one.propose("+\u{1d11e}".repeat(500_000));
    const two = await replicate(nodes[1]!.cluster, "list", list);
    expect(two.state[0] === one.state[0]).toBe(true);
    await expect(one.propose("x".repeat(2 ** 26))).rejects.toMatchObject({ code: "CS_ERR_TOO_BIG" });
  });

  it("refuses a command at once where there is no majority, if that was chosen", async () => {
    const impatient = { waitMs: 0 };
    const one = await replicate(nodes[0]!.cluster, "sum", counter, impatient);
    await replicate(nodes[1]!.cluster, "sum", counter, impatient);
    const readOnly = new Promise<void>((resolve) => {
      one.on("readOnly", () => resolve());
    });
    await nodes[1]!.die();
    await readOnly;
    await expect(one.propose(1)).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
    expect(one.state).toEqual({ sum: 0 });
  });

  it("lets a command that waits for no majority take its time", async () => {
    const one = await replicate(nodes[0]!.cluster, "sum", counter, { waitMs: 0 });
    const endMs = performance.now() + 600;
    let count = 0;
    while (performance.now() < endMs) expect(await one.propose(1)).toBe(++count);
    await one.close();
  });

  it("says so when it has lost its engine, and what that means for a command", async () => {
    const one = await replicate(nodes[0]!.cluster, "sum", counter);
    const readOnly = new Promise<void>((resolve) => {
      one.on("readOnly", () => resolve());
    });
    const sent = one.propose(1).then(
      () => "applied",
      (error) => error.code,
    );
    await nodes[0]!.die();
    await readOnly;
    expect(["applied", "CS_ERR_LIBRARY"]).toContain(await sent);
    await expect(one.propose(1)).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
  });

  it("goes on when one of three nodes dies, and takes no writes when two have", async () => {
    const replicas = await Promise.all(nodes.map(({ cluster }) => replicate(cluster, "sum", counter)));
    await nodes[2]!.die();
    expect(await replicas[0]!.propose(5)).toBe(5);
    const readOnly = new Promise<void>((resolve) => {
      replicas[0]!.on("readOnly", () => resolve());
    });
    await nodes[1]!.die();
    await readOnly;
    expect(replicas[0]!.writable).toBe(false);
    const late = replicas[0]!.propose(1);
    const back = await ring.start(2);
    const again = await replicate(back.cluster, "sum", counter, { signal: AbortSignal.timeout(2000) }).catch(
      (error: Error) => error.name,
    );
    // Two of the three voters are gone, and node 3 could have continued with one of them.
    expect(again).toBe("TimeoutError");
    await ring.start(3);
    expect(await late).toBe(6);
  });
});

describe("a replicated map", () => {
  let ring: MemoryCluster;
  let nodes: MemoryNode[];
  beforeEach(async () => {
    ring = new MemoryCluster(2);
    nodes = await Promise.all([1, 2].map((nodeId) => ring.start(nodeId)));
  });
  afterEach(() => ring.stop());

  it("sets, compares, changes many keys at once, and tells of it in one order", async () => {
    const one = await replicatedMap<number>(nodes[0]!.cluster, "stock");
    await one.set("apples", 3);
    const two = await replicatedMap<number>(nodes[1]!.cluster, "stock");
    expect([...two]).toEqual([["apples", 3]]);
    const changes = two.changes({ prefix: "a" });
    expect(
      await Promise.all([one.compareAndSet("apples", 3, 2), two.compareAndSet("apples", 3, 1)]),
    ).toContain(false);
    expect(await one.compareAndSet("pears", null, 5)).toBe(true);
    expect(await one.compareAndSet("pears", undefined, 6)).toBe(false);
    expect(await one.update({ expect: { pears: 4 }, delete: ["apples"] })).toBe(false);
    expect(await one.update({ expect: { pears: 5 }, set: { avocados: 1 }, delete: ["apples"] })).toBe(true);
    const seen: MapChange<number>[] = [];
    for await (const change of changes) if (seen.push(change) === 3) break;
    expect(seen.map(({ type, key }) => `${type} ${key}`)).toEqual([
      "set apples",
      "delete apples",
      "set avocados",
    ]);
    expect([...one]).toEqual([...two]);
    await two.close();
    await one.close();
  });

  it.each([0, false] as const)(
    "hands over a large state while writes go on, with tcpPort %s",
    async (tcpPort) => {
      const one = await replicatedMap<string>(nodes[0]!.cluster, "large", { tcpPort });
      const value = "x".repeat(1000);
      for (let batch = 0; batch < 8; batch++) {
        const keys = Array.from({ length: 1000 }, (_, i) => `${batch}.${i}`);
        await one.update({ set: Object.fromEntries(keys.map((key) => [key, value])) });
      }
      const joining = replicatedMap<string>(nodes[1]!.cluster, "large");
      let writes = 0;
      const joined = joining.then(() => true);
      while (!(await Promise.race([joined, one.set("writes", `${++writes}`)])));
      const two = await joining;
      await two.set("writes", "last");
      expect(two.size).toBe(8001);
      expect(writes).toBeGreaterThan(1);
    },
  );

  it("lets entries end by the time of the order", async () => {
    const map = await replicatedMap<string>(nodes[0]!.cluster, "sessions");
    const changes = map.changes();
    await expect(map.set("anna", "here", { ttlMs: Number.POSITIVE_INFINITY })).rejects.toThrow(TypeError);
    await map.set("anna", "here", { ttlMs: 300 });
    expect(map.get("anna")).toBe("here");
    const types: string[] = [];
    for await (const { type } of changes) if (types.push(type) === 2) break;
    expect(types).toEqual(["set", "expire"]);
    expect(map.has("anna")).toBe(false);
    await map.close();
  });

  it("ends watches and the wait for leadership with an error when the engine is lost", async () => {
    await leader(nodes[0]!.cluster, "billing");
    const candidate = leader(nodes[1]!.cluster, "billing");
    const map = await replicatedMap<number>(nodes[1]!.cluster, "stock");
    // The candidate has joined by the time that these writes have gone round.
    for (let count = 0; count < 50; count++) await map.set("apples", count);
    const outcomes = Promise.allSettled([candidate, map.changes().next()]);
    await nodes[1]!.die();
    const lost = { code: "CS_ERR_LIBRARY" };
    expect(await outcomes).toMatchObject([{ reason: lost }, { reason: lost }]);
    await expect(map.changes().next()).rejects.toMatchObject(lost);
  });

  it("has one leader at a time, with tokens that grow", async () => {
    const first = await leader(nodes[0]!.cluster, "billing");
    const next = leader(nodes[1]!.cluster, "billing");
    await expect(
      Promise.race([next, new Promise((resolve) => setTimeout(resolve, 600, "waits"))]),
    ).resolves.toBe("waits");
    expect(first.signal.aborted).toBe(false);
    await first.resign();
    expect(first.signal.aborted).toBe(true);
    const second = await next;
    expect(second.token).toBeGreaterThan(first.token);
    await second.resign();
  });
});
