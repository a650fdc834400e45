import * as fc from "fast-check";
import { describe, expect, expectTypeOf, it, vi } from "vitest";
import {
  defineService,
  NotAppliedError,
  OutcomeUnknownError,
  ServiceError,
  TooLargeError,
} from "../src/index.ts";
import { createRemoteClient } from "../src/remote/index.ts";
import { encodeValue } from "../src/remote/wire.ts";
import { outcomeOf, schemaOf, turns, unite, watch } from "./bank-ring.ts";
import { Gateways, ROUTES, type Route, useVirtualTime } from "./gateways.ts";

const NO_QUORUM = { merge: unite };
const UNKNOWN_ROUTES = ["losesResponse", "answers502", "answersForeignJson", "cutsBody"] as const;

describe("values", () => {
  it("arrive unchanged", async () => {
    const shared = { a: 1 };
    const value = {
      map: new Map([[new Date(5), new Set([1n, undefined, -0, Number.NaN])]]),
      bytes: [Buffer.from("hi"), Uint8Array.of(1, 2, 3).subarray(1), Float64Array.of(0.5)],
      twice: [shared, shared],
      text: "\ud800",
    };
    const echoed = (await new Gateways().client().echo(value)) as typeof value;
    expect(echoed).toStrictEqual(value);
    expect(echoed.twice[0]).toBe(echoed.twice[1]);
  });

  it("of Temporal arrive too", async () => {
    const time = Temporal.ZonedDateTime.from("2027-01-02T03:04:05.000000006[Europe/Berlin]");
    const echoed = await new Gateways().client().echo(time);
    expect(echoed instanceof Temporal.ZonedDateTime && echoed.equals(time)).toBe(true);
    const duration = await new Gateways().client().echo(Temporal.Duration.from({ milliseconds: 1500 }));
    expect(duration instanceof Temporal.Duration && duration.milliseconds).toBe(1500);
  });

  it("that are views are sent without the rest of their buffer", () => {
    expect(encodeValue(new Uint8Array(1000).subarray(0, 1)).length).toBeLessThan(100);
  });

  it("of a result may have the key __proto__", async () => {
    const gateways = new Gateways();
    await gateways.ring.teller(1).add(JSON.parse('{"__proto__":1}'));
    expect(JSON.stringify(await gateways.client().all())).toBe('[{"__proto__":1}]');
  });
});

it("has the types of the service's operations", async () => {
  const service = defineService({
    name: "counter",
    id: 20,
    requireQuorum: true,
    initial: () => ({ value: 0 }),
    commands: { add: (state, amount: number) => state.value + amount },
    queries: { read: (state) => new Map([["value", state.value]]) },
  });
  const urls = ["http://g0.test"];
  const counter = createRemoteClient<typeof service>({ urls });
  expectTypeOf<keyof typeof counter>().toEqualTypeOf<"add" | "read">();
  expectTypeOf(counter.add).parameter(0).toEqualTypeOf<number>();
  expectTypeOf(counter.read).returns.resolves.toEqualTypeOf<Map<string, number>>();
  expectTypeOf(createRemoteClient<typeof service, "read">({ urls })).not.toHaveProperty("add");
  expect(await counter).toBe(counter);
});

it.each([[[]], [["/relative"]], [["ftp://g0.test"]], [["http://a:b@g0.test"]]])(
  "refuses the URLs %j",
  (urls) => {
    expect(() => createRemoteClient({ urls })).toThrow(/^urls/);
  },
);

it("rejects with the errors of the local client, at the first gateway", async () => {
  const issues = [{ message: "no" }];
  const gateways = new Gateways(
    { schemas: { add: schemaOf(() => ({ issues })) }, commands: { custom: () => "x".repeat(2 ** 20) } },
    { maxRequestBytes: 1000, authorize: (_request, { operation }) => operation !== "all" && "ann" },
  );
  const bank = gateways.client();
  const thrown = await outcomeOf(bank.withdraw(101));
  expect(thrown).toBeInstanceOf(ServiceError);
  expect(thrown).toMatchObject({
    message: "The balance is too low.",
    code: "LOW",
    data: { missing: 1 },
    cause: undefined,
  });
  expect(await outcomeOf(bank.add("x".repeat(1000)))).toBeInstanceOf(TooLargeError);
  expect(await outcomeOf(bank.add(1))).toMatchObject({ code: "CS_ERR_INVALID_PARAM", cause: issues });
  expect(await outcomeOf(bank.custom())).toMatchObject({ code: "CS_ERR_MESSAGE_ERROR" });
  expect(await outcomeOf(bank.all())).toMatchObject({ code: "CS_ERR_ACCESS" });
  expect(await outcomeOf(bank.deposit(1))).toMatchObject({ code: "CS_ERR_NOT_SUPPORTED" });
  expect(await outcomeOf(bank.add(() => 1))).toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
  expect(gateways.requested).toEqual([0, 0, 0, 0, 0, 0]);
});

it("shares a program's own key between the clients of one caller", async () => {
  const gateways = new Gateways();
  const key = { idempotencyKey: "order ü" };
  expect(await gateways.client({ headers: { Authorization: "ann" } }).add("a", key)).toBe(1);
  expect(
    await gateways.client({ headers: async () => new Headers({ authorization: "ann" }) }).add("a", key),
  ).toBe(1);
  expect(await gateways.client({ headers: () => ({ authorization: "bob" }) }).add("a", key)).toBe(2);
  const broken = gateways.client({ headers: () => ({ authorization: "a\nb" }) });
  expect(await outcomeOf(broken.add("a"))).toBeInstanceOf(TypeError);
});

it("uses one key for each concurrent command", async () => {
  const gateways = new Gateways();
  const keys = new Set<string>();
  gateways.routes[0] = async (deliver, request) => {
    keys.add(((await request.json()) as { key: string }).key);
    return await deliver();
  };
  const bank = gateways.client();
  for (const _ of [1, 2, 3]) await Promise.all([bank.add("same"), bank.add("same")]);
  expect(keys.size).toBe(2);
  expect(await gateways.lines()).toHaveLength(6);
});

describe("with requireQuorum, a command", () => {
  it.each(["refuses", "losesRequest", ...UNKNOWN_ROUTES] as const)(
    "runs once if a gateway %s",
    async (name) => {
      const gateways = new Gateways();
      gateways.routes[0] = ROUTES[name];
      const bank = gateways.client();
      expect([await bank.add("a"), await bank.add("b")]).toEqual([1, 2]);
      expect(gateways.requested).toEqual([0, 1, 1]);
    },
  );

  it("passes a gateway that hangs, and one without quorum, whose late copies do not run", async () => {
    const pass = useVirtualTime();
    const gateways = new Gateways();
    const late: Parameters<Route>[] = [];
    gateways.routes[0] = (...request) => {
      late.push(request);
      return ROUTES.hangs();
    };
    gateways.ring.form(2);
    gateways.ring.form(1, 3);
    const bank = gateways.client();
    const call = watch(bank.add("a"));
    await pass(4000, 2);
    expect(call.outcome).toBe(1);
    expect(await bank.add("b")).toBe(2);
    const [deliver, request] = late[0]!;
    expect(request.signal.aborted).toBe(true);
    gateways.ring.form(1, 2, 3);
    await deliver();
    await turns();
    expect(await gateways.lines()).toEqual(["a", "b"]);
    expect(vi.getTimerCount()).toBe(0);
  });

  it("is not repeated after half of its key's lifetime", async () => {
    const pass = useVirtualTime();
    const gateways = new Gateways({ keyLifetimeMs: 4000 });
    const cut = Promise.withResolvers<Response>();
    gateways.routes[0] = () => cut.promise;
    const call = watch(gateways.client().add("a"));
    await pass(2000);
    cut.reject(new Error("cut"));
    await turns();
    expect(call.outcome).toBeInstanceOf(OutcomeUnknownError);
    expect(await gateways.lines()).toEqual([]);
  });

  it("is not repeated if it has hung the service", async () => {
    const gateways = new Gateways();
    gateways.ring.hangs = (_nodeId, { type }) => type === "command";
    expect(await outcomeOf(gateways.client().add("a"))).toBeInstanceOf(OutcomeUnknownError);
    expect(gateways.requested).toEqual([0]);
  });

  it("stays unknown when a later attempt is refused, unlike a query", async () => {
    const gateways = new Gateways();
    gateways.routes[0] = ROUTES.losesResponse;
    gateways.handlers[1] = gateways.handlerOf(gateways.ring.teller(2), { authorize: () => null });
    const error = await outcomeOf(gateways.client().add("a"));
    expect(error).toBeInstanceOf(OutcomeUnknownError);
    expect(error).toMatchObject({ cause: { code: "CS_ERR_ACCESS" } });
    expect(await outcomeOf(gateways.client().all())).toMatchObject({ code: "CS_ERR_ACCESS" });
  });
});

describe("without requireQuorum", () => {
  it.each(UNKNOWN_ROUTES)("only a query is repeated if a gateway %s", async (name) => {
    const gateways = new Gateways(NO_QUORUM);
    gateways.routes[0] = ROUTES[name];
    for (const options of [{}, { idempotencyKey: "key" }])
      expect(await outcomeOf(gateways.client().add("a", options))).toBeInstanceOf(OutcomeUnknownError);
    expect(await gateways.client().all()).toEqual(["a", "a"]);
  });

  it("a command passes a refused connection", async () => {
    const gateways = new Gateways(NO_QUORUM);
    gateways.routes[0] = ROUTES.refuses;
    expect(await gateways.client().add("a")).toBe(1);
  });

  it("a slow command gets its answer, and a lost one fails at once", async () => {
    const pass = useVirtualTime();
    const gateways = new Gateways(NO_QUORUM);
    const slow = Promise.withResolvers<void>();
    gateways.routes[0] = (deliver) => slow.promise.then(deliver);
    const bank = gateways.client();
    const call = watch(bank.add("a"));
    await pass(10_000, 5);
    slow.resolve();
    await turns();
    expect(call.outcome).toBe(1);
    gateways.routes.fill(ROUTES.losesRequest);
    expect(await outcomeOf(bank.add("b"))).toBeInstanceOf(OutcomeUnknownError);
    expect(gateways.requested).toEqual([0, 1, 0]);
  });
});

describe("a call that gets no answer", () => {
  it.each([
    ["refuses", NotAppliedError],
    ["losesRequest", OutcomeUnknownError],
    ["hangs", OutcomeUnknownError],
  ] as const)("times out if each gateway %s, with pauses between its attempts", async (name, ErrorClass) => {
    const pass = useVirtualTime();
    const gateways = new Gateways();
    gateways.routes.fill(ROUTES[name]);
    const call = watch(gateways.client().add("a"));
    await pass(29_900, 299);
    expect(call).toEqual({});
    await pass(100);
    expect(call.outcome).toBeInstanceOf(ErrorClass);
    expect(gateways.requested.length).toBeLessThan(200);
    expect(vi.getTimerCount()).toBe(0);
  });

  it("makes no attempt that the timeout would cut off", async () => {
    const pass = useVirtualTime();
    const gateways = new Gateways();
    gateways.routes.fill(ROUTES.refuses);
    const call = watch(gateways.client().add("a"));
    await pass(28_600, 10);
    gateways.routes.fill(ROUTES.hangs);
    await pass(1400, 2);
    expect(call.outcome).toBeInstanceOf(NotAppliedError);
  });

  it("waits for its signal instead of the timeout", async () => {
    const pass = useVirtualTime();
    const gateways = new Gateways();
    const controller = new AbortController();
    const options = { signal: controller.signal };
    gateways.routes.fill(
      async (_deliver, { url }) => await (url.endsWith("add") ? ROUTES.hangs() : ROUTES.refuses()),
    );
    const calls = [gateways.client().add("a", options), gateways.client().withdraw(1, options)].map(watch);
    await pass(60_000);
    controller.abort("enough");
    await turns();
    expect(calls).toEqual([{ outcome: expect.any(OutcomeUnknownError) }, { outcome: "enough" }]);
    gateways.requested.length = 0;
    expect(await outcomeOf(gateways.client().add("a", options))).toBe("enough");
    expect(gateways.requested).toEqual([]);
  });

  it("times out while the function for its headers hangs", async () => {
    const pass = useVirtualTime();
    const headers = () => Promise.withResolvers<Headers>().promise;
    const call = watch(new Gateways().client({ headers, timeoutMs: 10 }).add("a"));
    await pass(10);
    expect(call.outcome).toBeInstanceOf(NotAppliedError);
  });
});

it.each([
  ["with", {}],
  ["without", NO_QUORUM],
])(
  "%s requireQuorum, runs no command twice and reports each outcome truly, under any faults",
  async (_name, bank) => {
    const pass = useVirtualTime();
    const faults = fc.array(fc.constantFrom(...Object.keys(ROUTES), "delays", "refuses"), {
      maxLength: 40,
      size: "max",
    });
    const property = fc.asyncProperty(faults, async (names) => {
      const gateways = new Gateways(bank);
      const delayed: (() => Promise<Response>)[] = [];
      const routes: Record<string, Route> = {
        ...ROUTES,
        delays: (deliver) => {
          delayed.push(deliver);
          return ROUTES.hangs();
        },
      };
      const script = names.values();
      gateways.routes.fill((...request) => routes[script.next().value ?? "works"]!(...request));
      const client = gateways.client({ timeoutMs: 8000 });
      const outcomes = new Map<string, unknown>();
      const callers = ["a", "b", "c"].map(async (caller) => {
        for (const line of [1, 2, 3].map((number) => caller + number))
          outcomes.set(line, await outcomeOf(client.add(line)));
      });
      const ended = watch(Promise.all(callers));
      while (!("outcome" in ended)) await pass(1000);
      for (const deliver of delayed) await deliver();

      const lines = await gateways.lines();
      expect(lines).toEqual([...new Set(lines)]);
      for (const [line, outcome] of outcomes)
        if (outcome instanceof NotAppliedError) expect(lines).not.toContain(line);
        else if (!(outcome instanceof OutcomeUnknownError)) expect(outcome).toBe(lines.indexOf(line) + 1);
    });
    await fc.assert(property, { numRuns: 20 });
  },
);
