import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { openTestCluster, type TestCluster } from "@corosync/embedded/testing";
import { waitFor } from "@corosync/lab-process";
import { replicatedMap } from "@corosync/replica";
import Keyv6 from "keyv";
import * as vitest from "vitest";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { KeyvStore } from "../src/keyv.ts";
import { keyvStore, PATIENT } from "./patient-adapters.ts";
import type { Three } from "./sessions.ts";

const folder = mkdtempSync(join(tmpdir(), "keyv-tools-"));
afterAll(() => rmSync(folder, { recursive: true }));
cpSync(new URL("keyv-tools", import.meta.url), folder, { recursive: true });
await promisify(execFile)(
  "npm",
  ["ci", "--prefix", folder, "--prefer-offline", "--ignore-scripts", "--no-audit"],
  { cwd: folder },
);
const loadTool = createRequire(join(folder, "package.json"));
const suite = loadTool("@keyv/test-suite");
/** The methods that are used here have the same types in both versions. */
const Keyv5: typeof Keyv6 = loadTool("keyv").Keyv;

const SECOND_OBJECT = "Call keyvStore once for each Keyv object";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await openTestCluster(3);
  await Promise.all(cluster.nodes.map((node) => new KeyvStore(node, PATIENT).ready()));
});
afterAll(() => cluster.close());

/** Each store is on the next node. */
let storeCount = 0;
const nextStore = () => new KeyvStore(cluster.nodes[storeCount++ % 3]!, { ...PATIENT, name: "default" });

describe("@keyv/test-suite, which is for Keyv 5", () => {
  suite.default(vitest, Keyv5, nextStore);
  // One test of the iterator gives one store to two Keyv objects.
  const itOrRefusal = (title: string, test: (context: vitest.TestContext) => Promise<void>) =>
    title.includes("other namespaces")
      ? it("refuses the suite's shared store", (context) =>
          expect(test(context)).rejects.toThrow(SECOND_OBJECT))
      : it(title, test);
  suite.keyvIteratorTests({ ...vitest, it: itOrRefusal }, Keyv5, nextStore);
});

async function entriesOf(keyv: Keyv6): Promise<unknown[]> {
  const entries = [];
  for await (const entry of keyv.iterator()) entries.push(entry);
  return entries;
}

describe.each([
  [5, Keyv5],
  [6, Keyv6],
])("Keyv %i", (version, Keyv) => {
  const open = (namespace: string) => new Keyv({ store: nextStore(), namespace: `v${version}${namespace}` });

  it("reads on one instance what another has just written", async () => {
    const [one, two] = [open("current"), open("current")];
    for (let count = 0; count < 10; count++) {
      await one.set("count", { count, bytes: Buffer.from([count]) });
      expect(await two.get("count")).toEqual({ count, bytes: Buffer.from([count]) });
    }
    expect([await one.delete("count"), await two.has("count"), await two.delete("count")]).toEqual([
      true,
      false,
      false,
    ]);
  });

  it("iterates over and clears one namespace, even if its name begins another's", async () => {
    const [users, longer] = [open("users"), open("users2")];
    await users.set("a:b", 1);
    await users.set("2c", 2);
    await longer.set("c", 3);
    expect(await entriesOf(open("users"))).toEqual([
      ["2c", 2],
      ["a:b", 1],
    ]);
    await open("users").clear();
    expect([await entriesOf(users), await entriesOf(longer)]).toEqual([[], [["c", 3]]]);
  });

  it("clears neither a nested namespace nor, without a namespace, any other", async () => {
    const nested = open("outer::inner");
    const bare = new Keyv({ store: nextStore() });
    bare.namespace = undefined;
    await Promise.all([nested.set("key", 1), bare.set("key", 2)]);
    await open("outer").clear();
    await bare.clear();
    expect([await nested.get("key"), await bare.get("key")]).toEqual([1, undefined]);
  });

  it.each([
    [{ namespace: "users" }, { namespace: "orders" }],
    [{ namespace: "users" }, {}],
    [{}, { namespace: "orders" }],
    [{}, {}],
  ])("refuses a second object on one store, and leaves the first its entries: %j, %j", async (one, two) => {
    const store = nextStore();
    const first = new Keyv({ store, ...one });
    await first.set("42", "ada");
    expect(() => new Keyv({ store, ...two })).toThrow(SECOND_OBJECT);
    expect(await first.get("42")).toBe("ada");
    await first.clear();
  });

  it("takes neither a listener of the program nor a new namespace for a second object", async () => {
    const store = nextStore().on("error", () => undefined);
    const keyv = new Keyv({ store });
    keyv.namespace = `v${version}renamed`;
    await keyv.set("key", 1);
    expect(await open("renamed").get("key")).toBe(1);
  });

  it("refuses the requests of a program's second object without a namespace", async ({ onTestFinished }) => {
    const warning = vitest.vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warning.mockRestore());
    await using single = await openTestCluster(1);
    const add = async (options = {}) =>
      new Keyv({ store: await keyvStore(single.nodes[0]!, options), throwOnErrors: true });
    // The entries belong to the object that is used first, whichever was opened first.
    const [second, first, shared] = [await add(), await add(), await add({ name: "default" })];
    await first.set("42", "ada");
    await expect(second.set("42", "tea")).rejects.toThrow("two Keyv objects without a namespace");
    await expect(second.get("42")).rejects.toThrow("two Keyv objects without a namespace");
    expect(warning.mock.calls.filter(([text]) => `${text}`.includes("two Keyv"))).toHaveLength(1);
    expect(await shared.get("42")).toBe("ada");
    second.namespace = "orders";
    expect(await second.get("42")).toBeUndefined();
  });

  it("sets, reads and deletes several keys", async () => {
    const [one, two] = [open("many"), open("many")];
    expect(
      await one.setMany([
        { key: "a", value: 1 },
        { key: "b", value: 2, ttl: 60_000 },
      ]),
    ).toEqual([true, true]);
    expect(await two.get(["a", "absent", "b"])).toEqual([1, undefined, 2]);
    expect(await two.hasMany(["absent", "b"])).toEqual([false, true]);
    expect(await two.delete(["a", "absent"])).toEqual([true, false]);
    expect(await two.delete(["b"])).toEqual(version === 5 ? true : [true]);
  });

  it("removes an entry from the store itself when its time is over", async () => {
    const store = nextStore();
    const keyv = new Keyv({ store, namespace: `v${version}ttl` });
    await keyv.set("brief", 1, 100);
    await keyv.set("lasting", 2, 60_000);
    const first = async () => (await store.iterator().next()).value?.[0];
    await waitFor(async () => expect(await first()).toMatch(/lasting$/));
  });

  it("goes on with a majority, fails without one, and catches up", async () => {
    await using faulty = await openTestCluster(3);
    const stores = await Promise.all(faulty.nodes.map((node) => keyvStore(node)));
    await Promise.all(stores.map((store) => store.ready()));
    const [one, two, three] = stores.map((store) => new Keyv(store)) as Three<Keyv6>;
    const impatient = new Keyv({
      store: await keyvStore(faulty.nodes[2]!, { name: "default", waitMs: 50 }),
      throwOnErrors: true,
    });
    await faulty.cut(faulty.nodes[2]!);
    expect(await one.set("key", "value")).toBe(true);
    await expect(impatient.get("key")).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
    await faulty.heal();
    expect(await three.get("key")).toBe("value");
    await faulty.kill(faulty.nodes[0]!);
    expect(await three.set("key", "later")).toBe(true);
    expect(await two.get("key")).toBe("later");
  });
});

it("reaches the entries of Keyv 5 objects that shared a store, which are in the last object's namespace", async () => {
  const map = await replicatedMap(cluster.nodes[0]!, "keyv:default");
  await map.set('"last"first:42', '{"value":"ada"}');
  const options = { store: nextStore(), namespace: "last", useKeyPrefix: false };
  expect(await new Keyv5(options).get("first:42")).toBe("ada");
});
