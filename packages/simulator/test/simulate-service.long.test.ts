import { readFileSync } from "node:fs";
import { type CommandContext, defineService, type ServiceDefinition } from "@corosync/service";
import { describe, expect, it } from "vitest";
import { Violation } from "../src/checkers/violation.ts";
import { simulateService } from "../src/index.ts";

describe("a service under faults", () => {
  it("applies each command once, also those of many packets", async () => {
    const service = defineService({
      name: "once",
      id: 20,
      initial: () => ({ counts: new Map<number, number>(), ballast: "x".repeat(20_000) }),
      commands: {
        count({ counts }, { id }: { id: number; padding: string }) {
          counts.set(id, (counts.get(id) ?? 0) + 1);
          return id;
        },
      },
      merge: (parts) => ({
        ...parts[0].state,
        counts: new Map(parts.flatMap(({ state }) => [...state.counts])),
      }),
    });
    let lastId = 0;
    await simulateService(service, {
      seeds: [1, 2],
      operate: async (client, random) => {
        const id = ++lastId;
        expect(await client.count({ id, padding: "x".repeat(random.chance(0.2) ? 100_000 : 0) })).toBe(id);
      },
      check: ({ counts }) => expect(Math.max(0, ...counts.values())).toBeLessThanOrEqual(1),
    });
  });

  it("passes with a timer that repeats for ever", async () => {
    const service = defineService({
      name: "sweeper",
      id: 20,
      requireQuorum: true,
      initial(_settings, { timers }) {
        timers.set("next", 1000, "sweep");
        return { sweeps: 0 };
      },
      commands: { count: ({ sweeps }) => sweeps },
      timerCommands: {
        sweep(state, _argument, { timers }) {
          state.sweeps++;
          timers.set("next", 1000, "sweep");
        },
      },
    });
    await simulateService(service, {
      seeds: [1],
      durationMs: 5000,
      operate: (client) => client.count(),
      checkAtEnd: ({ sweeps }) => expect(sweeps).toBeGreaterThan(5),
    });
  });
});

describe("a worker that sleeps beyond its lease", () => {
  function simulate(isFenced: boolean) {
    const service = defineService({
      name: "leases",
      id: 20,
      requireQuorum: true,
      initial: () => new Set<number>(),
      commands: {
        claim(held, job: number, { timers }) {
          held.add(job);
          timers.set(`${job}`, 30_000, "expire", job);
        },
        finish: (held, job: number) => held.delete(job) || !isFenced,
      },
      timerCommands: { expire: (held, job: number) => void held.delete(job) },
    });
    return simulateService(service, {
      seeds: [1],
      nodeCount: 3,
      durationMs: 3000,
      async operate(client, random, _told, sleepInVirtualTime) {
        const job = random.next();
        await client.claim(job);
        // Together these are longer than the run waits for a call that does not sleep.
        for (let count = 0; count < 2; count++) await sleepInVirtualTime(30_000);
        expect(await client.finish(job), "a late result was accepted").toBe(false);
      },
    });
  }

  it("passes with a fencing check", () => simulate(true));

  it("fails the run without one", () =>
    expect(simulate(false)).rejects.toThrow("a late result was accepted"));
});

describe("the service of the README", () => {
  const service = defineService({
    name: "votes",
    id: 20,
    initial: () => new Map<string, { choice: string; at: number }>(),
    commands: {
      cast: (votes, { voter, choice }: { voter: string; choice: string }, { now }) =>
        votes.set(voter, { choice, at: now }).size,
    },
    queries: { choiceOf: (votes, voter: string) => votes.get(voter)?.choice },
    // After a partition, each voter's latest vote wins.
    merge: (parts) => new Map(parts.flatMap(({ state }) => [...state]).sort((a, b) => a[1].at - b[1].at)),
  });

  it("is the one that is simulated here", () => {
    const definitionIn = (url: URL) =>
      /name: "votes".*?\n *}\);/s.exec(readFileSync(url, "utf8"))![0].replace(/\s/g, "");
    expect(definitionIn(new URL(import.meta.url))).toBe(
      definitionIn(new URL("../../../README.md", import.meta.url)),
    );
  });

  it("never shows a voter an earlier vote than one that it has acknowledged", async () => {
    const voters = new Map<object, { name: string; cast: number; acknowledged: number }>();
    await simulateService(service, {
      seeds: [1, 2, 3],
      async operate(client) {
        const voter = voters.get(client) ?? { name: `voter ${voters.size}`, cast: 0, acknowledged: 0 };
        voters.set(client, voter);
        const { acknowledged } = voter;
        expect(Number((await client.choiceOf(voter.name)) ?? 0)).toBeGreaterThanOrEqual(acknowledged);
        const choice = ++voter.cast;
        await client.cast({ voter: voter.name, choice: `${choice}` });
        voter.acknowledged = choice;
      },
    });
  });
});

it("a service may store a constant of its module", async () => {
  const plan = { seats: 1 };
  const service = defineService({
    name: "users",
    id: 20,
    requireQuorum: true,
    initial: () => ({ first: plan, last: plan }),
    commands: { signUp: (state) => void Object.assign(state, { first: state.last, last: plan }) },
  });
  await simulateService(service, { seeds: [7], operate: (client) => client.signUp() });
});

describe("a service that uses the clock and random values, and throws after a change", () => {
  const service = defineService({
    name: "draws",
    id: 20,
    requireQuorum: true,
    initial: () => ({ draws: [] as string[] }),
    commands: {
      draw({ draws }, isRefused: boolean) {
        draws.push(isRefused ? "refused" : `${Date.now()} ${Math.random()} ${crypto.randomUUID()}`);
        if (isRefused) throw new Error("refused");
      },
    },
  });

  async function drawsOf(seed: number): Promise<string[]> {
    let result: string[] = [];
    await simulateService(service, {
      seeds: [seed],
      nodeCount: 3,
      durationMs: 3000,
      faults: [{ kind: "blackout", atMs: 2500, forMs: 100 }],
      operate: (client, random) => client.draw(random.chance(0.3)),
      // A check gets a copy, so this change does not make the nodes differ.
      check: ({ draws }) => expect(draws.splice(0)).not.toContain("refused"),
      checkAtEnd({ draws }) {
        result = draws;
      },
    });
    return result;
  }

  it("passes, and gets the same values whenever a seed is repeated", async () => {
    const draws = await drawsOf(1);
    expect(draws.length).toBeGreaterThan(5);
    expect(await drawsOf(1)).toEqual(draws);
    const ids = draws.map((draw) => draw.split(" ")[2]);
    expect(new Set(ids).size).toBe(ids.length);
    expect((await drawsOf(2))[0]).not.toContain(ids[0]);
  });
});

describe("simulateService fails with the seed", () => {
  interface Counter {
    value: number;
    extra?: unknown;
  }
  interface Mistake extends Pick<ServiceDefinition<Counter>, "merge" | "callerLeft" | "membersChanged"> {
    inCommand?(state: Counter, context: CommandContext<{ type: string; value?: unknown }>): unknown;
    inQuery?(state: Counter): unknown;
  }
  const counter = ({ inCommand, inQuery, ...hooks }: Mistake = {}) =>
    defineService({
      name: "counter",
      id: 20,
      requireQuorum: hooks.merge === undefined,
      initial: (): Counter => ({ value: 0 }),
      events: {} as { type: string },
      commands: {
        next: (state) => ++state.value,
        suspect: (state, _argument, context) => inCommand?.(state, context),
      },
      queries: { read: (state) => inQuery?.(state) },
      ...hooks,
    });
  const pushToMissing = (state: Counter) => (state.extra as number[]).push(1);
  const refuse = () => {
    throw new Error("refused");
  };
  let outside = 0;
  const kept = new WeakMap<Counter, Uint8Array>();

  it.each<[string, Mistake, string | RegExp]>([
    [
      "a command throws a TypeError",
      { inCommand: pushToMissing },
      /The command suspect failed: .*push.*throw a plain Error.*seeds: \[7\]/s,
    ],
    ["a command returns a promise", { inCommand: () => Promise.resolve() }, "returned a promise"],
    [
      "a command sets a real timer",
      { inCommand: () => setTimeout(refuse, 1) },
      "setTimeout() cannot be called",
    ],
    [
      "a command uses a variable of its module",
      { inCommand: (state) => (state.value = outside++) },
      "differ after the command suspect",
    ],
    [
      "only a result uses a variable of its module",
      { inCommand: () => outside++ },
      /differ after the command suspect: …result .* against …result /,
    ],
    [
      "only an event uses a variable of its module",
      { inCommand: (_, { emit }) => emit({ type: "a", value: outside++ }) },
      "differ after the command suspect: the events",
    ],
    [
      "a command writes to binary data that it has kept from an earlier command",
      {
        inCommand(state) {
          const bytes = kept.get(state);
          if (bytes !== undefined) bytes[0] = 1;
          else if (state.extra instanceof Uint8Array) kept.set(state, state.extra);
          else state.extra = new Uint8Array(1);
        },
      },
      "a journal does not hold the state that was in memory",
    ],
    [
      "a command stores a class instance",
      { inCommand: (state) => (state.extra = new (class Seat {})()) },
      "would lose its class",
    ],
    ["a result cannot be sent", { inCommand: () => refuse }, "its result cannot be sent"],
    [
      "an event cannot be sent",
      { inCommand: (_, { emit }) => emit({ type: "a", value: refuse }) },
      "an event cannot be sent",
    ],
    [
      "a timer names no command",
      { inCommand: (_, { timers }) => timers.set("a", 1, "nxet") },
      'cannot run "nxet"',
    ],
    ["a query changes the state", { inQuery: (state) => state.value++ }, /The query read failed: .*state/],
    ["a query throws a TypeError", { inQuery: pushToMissing }, /The query read failed: .*push/],
    ["callerLeft throws", { callerLeft: refuse }, "callerLeft failed: refused"],
    [
      "membersChanged changes the state and then throws",
      { membersChanged: (state) => void [state.value++, refuse()] },
      "membersChanged failed: refused",
    ],
    ["membersChanged throws a TypeError", { membersChanged: pushToMissing }, /membersChanged failed: .*push/],
    [
      "membersChanged uses a variable of its module",
      { membersChanged: (state) => (state.value = outside++) },
      "differ after a membership change",
    ],
    ["merge throws", { merge: refuse }, "in merge or an upgrade: refused"],
    [
      "merge uses a variable of its module",
      { merge: () => ({ value: outside++ }) },
      "differ after a membership change",
    ],
  ])("when %s", async (_, mistake, text) => {
    const run = simulateService(counter(mistake), {
      seeds: [7],
      operate: (client) => Promise.all([client.next(), client.suspect(), client.read()]),
    });
    await expect(run).rejects.toThrow(text);
  });

  it("when two callers are told the same number, because requireQuorum is missing", async () => {
    const run = simulateService(counter({ merge: ([first]) => first.state }), {
      told: () => new Set<number>(),
      operate: async (client, _, told) => {
        const number = await client.next();
        if (told.has(number)) throw new Error("told twice");
        told.add(number);
      },
    });
    await expect(run).rejects.toThrow("told twice");
  });

  const short = { seeds: [7], durationMs: 2000 };

  it.each(["check", "checkAtEnd"])("when %s throws", async (option) => {
    const check = ({ value }: Counter) => expect(value).toBeLessThan(2);
    const run = simulateService(counter(), { ...short, operate: (client) => client.next(), [option]: check });
    await expect(run).rejects.toThrow("less than 2");
  });

  it("and does not blame the service when a check of the ring fails", async () => {
    const check = () => {
      throw new Violation("L1", "no ring");
    };
    const run = simulateService(counter(), { ...short, operate: (client) => client.next(), check });
    await expect(run).rejects.toThrow(/not of your service.*L1: no ring/);
  });

  it("when an operation never ends", async () => {
    const run = simulateService(counter(), { ...short, operate: () => new Promise(() => undefined) });
    await expect(run).rejects.toThrow("has not ended");
  });

  it("when no call succeeds", async () => {
    const run = simulateService(counter({ inCommand: refuse }), {
      ...short,
      operate: (client) => client.suspect(),
    });
    await expect(run).rejects.toThrow("nothing was tested");
  });
});
