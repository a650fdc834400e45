import { TestConnector } from "@corosync/engine/testing";
import { describe, expect, it, vi } from "vitest";
import { createHttpHandler } from "../src/http/index.ts";
import { TYPED_JSON } from "../src/remote/wire.ts";
import { BankRing, schemaOf, turns, watch } from "./bank-ring.ts";
import { type GatewayOptions, Gateways, useVirtualTime } from "./gateways.ts";

const refusal = (status: number, message = "") => ({
  status,
  error: expect.objectContaining({ outcome: "notApplied", message: expect.stringContaining(message) }),
});
const keyed = (key: string, caller = "ann") => ({ "idempotency-key": key, authorization: caller });

it("answers a repeated key with the first error, and still hides a bug", async () => {
  const custom = (_state: unknown, isBug: boolean) => {
    throw new (isBug ? TypeError : Error)("details");
  };
  const gateways = new Gateways({ commands: { custom } });
  for (const _ of [1, 2]) {
    expect(await gateways.post("custom", "false", keyed("a"))).toEqual(refusal(422, "details"));
    expect(await gateways.post("custom", "true", keyed("b"))).toEqual(refusal(500, "internal error"));
  }
});

describe("a request", () => {
  it("calls a command or a query, with or without an argument", async () => {
    const gateways = new Gateways();
    expect(await gateways.post("add?x=/y", '{"a":[1]}')).toEqual({ status: 200, result: 1 });
    expect(await gateways.post("all", undefined)).toEqual({ status: 200, result: [{ a: [1] }] });
    expect(await gateways.post("custom", "")).toEqual({ status: 200 });
  });

  it.each(["deposit", "subscribe", "constructor", "__proto__", "%", ""])("cannot call %j", async (name) => {
    expect(await new Gateways().post(name, "1")).toEqual(refusal(404));
  });

  it.each([
    "text/plain",
    "application/x-www-form-urlencoded",
    "multipart/form-data",
    "text/plain; application/json",
    "",
  ])("of the type %j, which any site can send, runs nothing", async (type) => {
    const gateways = new Gateways();
    for (const body of ["1", undefined])
      expect(await gateways.post("add", body, { "content-type": type })).toEqual(refusal(415));
    expect(await gateways.lines()).toEqual([]);
  });

  it("must be a POST", async () => {
    expect(await new Gateways().post("add", undefined, {}, { method: "GET" })).toEqual(refusal(405));
  });

  it("does not run without its argument if a middleware has read the body", async () => {
    const gateways = new Gateways();
    const headers = { "content-type": "application/json" };
    const request = new Request("http://g0.test/add", { method: "POST", headers, body: "1" });
    await request.text();
    expect((await gateways.handlers[0]!(request)).status).toBe(500);
    expect(String(gateways.errors)).toContain("before any body parser");
  });
});

it("checks its options, also by their types", () => {
  const teller = BankRing.of().teller(1);
  const authorize = () => "ann";
  // @ts-expect-error: the service has no such operation
  expect(() => createHttpHandler(teller, { operations: ["subscribe"], authorize })).toThrow(
    "no command or query",
  );
  expect(() => createHttpHandler({}, { operations: [], authorize })).toThrow("cluster.service");
  expect(() => createHttpHandler(teller, { operations: [], authorize, timeoutMs: Infinity })).toThrow(
    "timeoutMs",
  );
});

describe("authorize", () => {
  it.each([undefined, ...[undefined, null, false, true, "", {}, { caller: "" }].map((value) => () => value)])(
    "refuses unless it names a caller (%#)",
    async (authorize) => {
      const gateways = new Gateways({}, { authorize } as GatewayOptions);
      expect(await gateways.post("add", "1")).toEqual(refusal(403));
      expect(await gateways.lines()).toEqual([]);
    },
  );

  it("decides on the argument, and can replace it", async () => {
    const authorize: GatewayOptions["authorize"] = async ({ headers }, { operation, argument }) =>
      argument === "mine" && { caller: "ann", argument: [operation, argument, headers.get("user")] };
    const gateways = new Gateways({}, { authorize });
    expect(await gateways.post("add", '"yours"')).toEqual(refusal(403));
    await gateways.post("add", '"mine"', { user: "ann" });
    expect(await gateways.lines()).toEqual([["add", "mine", "ann"]]);
  });

  it("keeps its error on the server, which prints one a second", async () => {
    const pass = useVirtualTime();
    using printed = vi.spyOn(console, "error").mockImplementation(() => undefined);
    const authorize = () => Promise.reject(new Error("secret"));
    const gateways = new Gateways({}, { authorize, onError: undefined } as unknown as GatewayOptions);
    for (const ms of [999, 1, 0]) {
      expect(await gateways.post("add", "1")).toEqual(refusal(500, "The gateway has failed."));
      await pass(ms);
    }
    expect(printed.mock.calls.map(([, error]) => error.message)).toEqual(["secret", "secret"]);
  });
});

describe("Idempotency-Key", () => {
  it("runs a command once for each caller, apart from the keys of local clients", async () => {
    const gateways = new Gateways();
    await gateways.ring.teller(1).add(0, { idempotencyKey: "b c" });
    const long = "k".repeat(256);
    const pairs = [keyed("b c", "a"), keyed("c", "a b"), keyed("b c", "b"), keyed(long, long.repeat(4))];
    for (const _ of ["first", "again"])
      for (const [index, headers] of pairs.entries())
        expect(await gateways.post("add", "0", headers)).toEqual({ status: 200, result: index + 2 });
    expect(await gateways.post("add", "1", pairs[0])).toEqual(refusal(400, "another argument"));
  });

  it.each([0, 257])("cannot have %i characters", async (length) => {
    expect(await new Gateways().post("add", "1", keyed("k".repeat(length)))).toEqual(
      refusal(400, "1 to 256"),
    );
  });
});

describe("the size limit", () => {
  it("stops an endless body", async () => {
    let bytes = 0;
    const pull = (controller: ReadableStreamDefaultController) => {
      bytes += 65_536;
      if (bytes > 2 ** 23) controller.close();
      else controller.enqueue(new Uint8Array(65_536).fill(32));
    };
    expect(await new Gateways().post("add", new ReadableStream({ pull }))).toEqual(refusal(413, "1048576"));
    expect(bytes).toBeLessThan(2 ** 21);
  });

  it("admits a body of exactly that size, and refuses a longer one by its header", async () => {
    const gateways = new Gateways({}, { maxRequestBytes: 9 });
    expect(await gateways.post("add", "[1,2,3,4]")).toEqual({ status: 200, result: 1 });
    expect(await gateways.post("add", new ReadableStream(), { "content-length": "10" })).toEqual(
      refusal(413),
    );
  });
});

describe("a hostile body is refused before authorize sees it:", () => {
  const typed = (flat: unknown) => [TYPED_JSON, JSON.stringify({ argument: flat })];
  const references = (index: number) => Array.from({ length: 1000 }, () => index);
  const bytes = ["ArrayBuffer", "A".repeat(40_000)];
  it.each([
    ["deep JSON", 400, "application/json", "[".repeat(400_000) + "]".repeat(400_000)],
    ["__proto__ in JSON", 400, "application/json", '[{"__proto__":{"admin":true}}]'],
    ["broken JSON", 400, "application/json", "{"],
    ["broken UTF-8", 400, "application/json", new Uint8Array([34, 255, 34])],
    ["no envelope", 400, TYPED_JSON, "null"],
    ["deep references", 400, ...typed([...Array.from({ length: 50_000 }, (_, at) => [at + 1]), 0])],
    ["a cycle", 400, ...typed([[0]])],
    ["a huge sparse array", 413, ...typed([[-7, 2 ** 32 - 1]])],
    [
      "a doubling tree",
      413,
      ...typed([...Array.from({ length: 50 }, (_, at) => ["Map", at + 1, at + 1]), 0]),
    ],
    ["a repeated string", 413, ...typed([references(1), "s".repeat(10_000)])],
    ["a repeated key", 413, ...typed([references(1), { ["k".repeat(10_000)]: -1 }])],
    ["a repeated URL", 413, ...typed([references(1), ["URL", `a:${"u".repeat(10_000)}`]])],
    ["repeated bytes", 413, ...typed([references(1), ["Uint8Array", 2], bytes])],
    ["a view that is a length", 400, ...typed([["View", 1], [2, 3], "Uint8Array", 2 ** 31])],
    ["a view of another class", 400, ...typed([["View", 1], [2, 3], "Array", bytes])],
    ["a huge bigint", 400, ...typed([["BigInt", `0x${"f".repeat(100_000)}`]])],
    ["__proto__", 400, TYPED_JSON, '{"argument":[{"__proto__":1},{}]}'],
  ] as [string, number, string, string][])("%s", async (_name, status, type, body) => {
    const authorize = vi.fn(() => "ann");
    const response = await new Gateways({}, { authorize }).post("add", body, { "content-type": type });
    expect(response).toMatchObject(refusal(status));
    expect(authorize).not.toHaveBeenCalled();
  });
});

describe("a result in plain JSON", () => {
  const returning = (result: unknown) =>
    new Gateways({ commands: { custom: () => result } }).post("custom", "");

  it.each([
    [Temporal.PlainDate.from("2027-01-02"), "2027-01-02"],
    [new Map([[1, new Set(["a"])]]), [[1, ["a"]]]],
    [
      [2n ** 70n, Number.NaN, -Infinity, /a/g],
      ["1180591620717411303424", "NaN", "-Infinity", "/a/g"],
    ],
    [
      { at: new Date(0), url: new URL("a:b"), none: null },
      { at: "1970-01-01T00:00:00.000Z", url: "a:b", none: null },
    ],
    [
      [Buffer.from("hi"), Uint8Array.of(1), Uint8Array.of(1).buffer, BigInt64Array.of(1n)],
      ["aGk=", "AQ==", "AQ==", ["1"]],
    ],
  ])("keeps its data (%#)", async (value, result) => {
    expect(await returning(value)).toEqual({ status: 200, result });
  });

  it("that is cyclic or expands without bound is reported as applied", async () => {
    const cycle: unknown[] = [];
    cycle.push(cycle);
    let tree: unknown = "x".repeat(100_000);
    for (let level = 0; level < 10; level++) tree = [tree, tree];
    for (const value of [cycle, tree])
      expect(await returning(value)).toMatchObject({ status: 500, error: { outcome: "applied" } });
  });
});

describe("an error", () => {
  const throwing = (fail: () => unknown) => new Gateways({ commands: { custom: fail } });

  it("of the service has its message, code and data, also when its key is repeated", async () => {
    const gateways = new Gateways();
    const error = {
      type: "ServiceError",
      outcome: "notApplied",
      message: "The balance is too low.",
      code: "LOW",
    };
    for (const _ of ["first", "again"])
      expect(await gateways.post("withdraw", "101", keyed("a"))).toEqual({
        status: 422,
        error: { ...error, data: { missing: 1 } },
      });
    const plain = throwing(() => {
      throw new Error("No.");
    });
    expect(await plain.post("custom", "")).toEqual(refusal(422, "No."));
  });

  it.each([
    () => (undefined as unknown as { secret: 1 }).secret,
    () => Buffer.alloc("secret" as never),
    () => {
      throw Object.assign(new Error("secret"), { data: () => 1 });
    },
  ])("that is a bug stays on the server, also when its key is repeated (%#)", async (fail) => {
    const gateways = throwing(fail);
    const first = await gateways.post("custom", "", keyed("a"));
    expect(first).toEqual(refusal(500));
    expect(JSON.stringify([first, await gateways.post("custom", "", keyed("a"))])).not.toContain("secret");
    expect(String(gateways.errors[0])).toContain("secret");
  });

  it("of a schema lists the issues, unless the schema has thrown", async () => {
    const issues = [{ message: "too short", path: ["name"] }];
    const add = schemaOf((value) => (value === 1 ? { issues } : Promise.reject(new Error("secret"))));
    const echo = schemaOf(() => {
      throw new Error("secret");
    });
    const gateways = new Gateways({ schemas: { add, echo } });
    expect(await gateways.post("add", "1")).toMatchObject({
      status: 400,
      error: { message: "name: too short", issues },
    });
    expect(await gateways.post("echo", "1")).toEqual({
      status: 500,
      error: {
        type: "Invalid",
        outcome: "notApplied",
        message: "The service has failed to validate the argument.",
      },
    });
  });

  it("of a closed connection says that the command has not run, and no more", async () => {
    const gateways = new Gateways();
    const connector = new TestConnector(gateways.ring.node(1).engines[0]!, () => gateways.ring.settle());
    gateways.handlers[0] = gateways.handlerOf(gateways.ring.service.createClient(connector) as never);
    await gateways.post("add", '"a"');
    await connector.close();
    await turns();
    expect(await gateways.post("add", '"b"')).toEqual({
      status: 503,
      error: { type: "Unavailable", outcome: "notApplied", message: "The service is not available." },
    });
  });
});

describe("the timeout", () => {
  it.each([
    ["a body that stalls", {}, (): RequestInit["body"] => new ReadableStream()],
    [
      "an authorize that hangs",
      { authorize: () => Promise.withResolvers<string>().promise },
      (): RequestInit["body"] => "1",
    ],
  ])("ends %s", async (_name, options, body) => {
    const pass = useVirtualTime();
    const call = watch(new Gateways({}, options).post("add", body()));
    await pass(14_999);
    expect(call).toEqual({});
    await pass(1);
    expect(call.outcome).toEqual(refusal(503));
  });

  it("says that a command that was sent may have run, and a query has not", async () => {
    const pass = useVirtualTime();
    const gateways = new Gateways();
    gateways.ring.flows = false;
    const calls = ["add", "all"].map((operation) => watch(gateways.post(operation, "1")));
    await pass(15_000);
    expect(calls).toMatchObject([
      { outcome: { status: 504, error: { outcome: "unknown" } } },
      { outcome: refusal(503) },
    ]);
  });

  it("comes before a waiting command's key can expire", async () => {
    const pass = useVirtualTime();
    const gateways = new Gateways({ keyLifetimeMs: 2000 });
    gateways.ring.form(1);
    const call = watch(gateways.post("add", "1", keyed("a")));
    await pass(1000);
    expect(call.outcome).toEqual(refusal(503));
  });
});

it("never runs the waiting command of a caller that has disconnected", async () => {
  const gateways = new Gateways();
  gateways.ring.form(1);
  const caller = new AbortController();
  const call = watch(gateways.post("add", "1", {}, { signal: caller.signal }));
  await turns();
  caller.abort();
  gateways.ring.form(1, 2, 3);
  await turns();
  expect(call.outcome).toEqual(refusal(503));
  expect(await gateways.lines()).toEqual([]);
});
