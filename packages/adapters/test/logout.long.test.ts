import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { openTestCluster, type TestCluster } from "@corosync/embedded/testing";
import { replicatedMap, StoreFullError } from "@corosync/replica";
import express, { type Request } from "express";
import session, { type SessionOptions } from "express-session";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it, type TestContext } from "vitest";
import type { SessionStore } from "../src/express-session.ts";
import { sessionStore } from "./patient-adapters.ts";
import { fill, promised, sessionOf } from "./sessions.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await openTestCluster(2);
});
afterAll(() => cluster.close());

/** Opens a store of the test's own on both instances. */
async function open({ task }: TestContext): Promise<[SessionStore, SessionStore]> {
  const [one, two] = await Promise.all(cluster.nodes.map((node) => sessionStore(node, { name: task.id })));
  return [one!, two!];
}

/** Returns a function that sends a request, and resolves while the request is being handled. */
async function serve(store: SessionStore, context: TestContext, options: Partial<SessionOptions> = {}) {
  const app = express().use(
    session({ store, secret: "for tests", resave: false, saveUninitialized: false, ...options }),
    (request, response) => void app.emit("handling", request, response),
  );
  const server = app.listen(0, "127.0.0.1");
  context.onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return async (cookie = "") => {
    const fetching = fetch(url, { headers: { cookie } });
    const [request, response] = (await once(app, "handling")) as [Request, express.Response];
    /** Ends the request, and returns its cookie. */
    const end = async () => {
      response.end("done");
      const answer = await fetching;
      expect(await answer.text()).toBe("done");
      return answer.headers.get("set-cookie")?.split(";")[0];
    };
    const call = (method: "save" | "reload" | "destroy" | "regenerate") =>
      new Promise<void>((resolve, reject) =>
        request.session[method]((error) => (error ? reject(error) : resolve())),
      );
    return { request, end, call };
  };
}

async function logIn(begin: Awaited<ReturnType<typeof serve>>): Promise<string | undefined> {
  const { request, end } = await begin();
  request.session.user = "ada";
  return await end();
}

describe("a slow request", () => {
  it.for(["destroy", "regenerate", "clear"] as const)(
    "does not undo %s on its own or another instance",
    async (logout, context) => {
      const stores = await open(context);
      const [one, two] = [await serve(stores[0], context), await serve(stores[1], context)];
      const cookie = await logIn(one);
      const slow = [await one(cookie), await two(cookie), await one(cookie), await two(cookie)];
      await slow[2]!.call("reload");
      const leaving = await two(cookie);
      await (logout === "clear" ? promised(stores[1]).clear() : leaving.call(logout));
      await leaving.end();
      const before = await promised(stores[0]).all();
      expect(before).not.toHaveProperty([slow[0]!.request.sessionID]);
      // The last request changes nothing, and only touches its session.
      for (const { request } of slow.slice(0, -1)) request.session.user = "ada, with an export";
      for (const { end } of slow) await end();
      expect(await promised(stores[0]).all()).toEqual(before);
    },
  );

  it("does not restore a new session that it has already saved", async (context) => {
    const [one, two] = await open(context);
    const { request, call, end } = await (await serve(one, context))();
    request.session.user = "ada";
    await call("save");
    await promised(two).destroy(request.sessionID);
    request.session.user = "ada, with an export";
    await end();
    expect(await promised(two).length()).toBe(0);
  });

  it("does not overwrite a later session that has the same id", async (context) => {
    const [store] = await open(context);
    const begin = await serve(store, context, { genid: () => "fixed" });
    const cookie = await logIn(begin);
    const [slow, leaving] = [await begin(cookie), await begin(cookie)];
    await leaving.call("regenerate");
    leaving.request.session.user = "guest";
    await leaving.end();
    slow.request.session.user = "ada, with an export";
    await slow.end();
    expect(await promised(store).get("fixed")).toMatchObject({ user: "guest" });
  });

  it("saves its change after other requests have changed the session", async (context) => {
    const stores = await open(context);
    const [one, two] = [await serve(stores[0], context), await serve(stores[1], context)];
    const cookie = await logIn(one);
    const [slow, quick] = [await one(cookie), await two(cookie)];
    quick.request.session.user = "quick";
    await quick.end();
    await promised(stores[1]).set(slow.request.sessionID, sessionOf("replaced"));
    slow.request.session.user = "slow";
    await slow.end();
    expect(await promised(stores[1]).get(slow.request.sessionID)).toMatchObject({ user: "slow" });
  });
});

describe("sessionStore", () => {
  it("creates a session from any object that was not loaded from that store under that id", async (context) => {
    const store = promised((await open(context))[0]);
    const other = promised(await sessionStore(cluster.nodes[0]!, { name: "other" }));
    const data = sessionOf("ada");
    await store.set("a", data);
    const loaded = (await store.get("a"))!;
    for (const again of [data, { ...loaded }]) {
      await store.destroy("a");
      await store.set("a", again);
      expect(await store.get("a")).toEqual(data);
    }
    await Promise.all([store.set("b", loaded), other.set("a", loaded)]);
    expect([await store.get("b"), await other.get("a")]).toEqual([data, data]);
  });

  it("shares sessions with a program that stores them as plain JSON", async (context) => {
    const store = promised((await open(context))[0]);
    const plain = await replicatedMap<string>(cluster.nodes[1]!, `express-session:${context.task.id}`);
    await plain.set("old", JSON.stringify(sessionOf("ada")));
    await store.set("new", sessionOf("ada"));
    for (const id of ["old", "new"]) {
      const loaded = (await store.get(id))!;
      expect(loaded).toEqual(sessionOf("ada"));
      await plain.set(id, JSON.stringify({ ...JSON.parse((await plain.read(id))!), user: "bob" }));
      await store.set(id, Object.assign(loaded, { user: "cy" }));
      expect(JSON.parse((await plain.read(id))!)).toMatchObject(sessionOf("cy"));
      await plain.delete(id);
      await store.set(id, loaded);
      expect(await plain.read(id)).toBeUndefined();
    }
  });

  it("clears a session that is saved between two batches of the deletion", async (context) => {
    const [one, two] = (await open(context)).map(promised);
    const plain = await replicatedMap<string>(cluster.nodes[0]!, `express-session:${context.task.id}`);
    const others = Array.from({ length: 2500 }, (_, i) => [`a${i}`, "{}"]);
    await plain.update({ set: Object.fromEntries(others) });
    await one!.set("z", sessionOf("ada"));
    const loaded = (await one!.get("z"))!;
    await Promise.all([one!.clear(), one!.set("z", loaded)]);
    expect(await two!.length()).toBe(0);
  });

  it("logs out while the store is full", async () => {
    await using small = await openTestCluster(1);
    const store = promised(await sessionStore(small.nodes[0]!, { maxStoreBytes: 2 ** 20 }));
    await store.set("a", sessionOf("ada"));
    await fill(small.nodes[0]!);
    await expect(store.set("b", sessionOf("bob"))).rejects.toThrow(StoreFullError);
    const loaded = (await store.get("a"))!;
    await store.set("a", loaded);
    await store.destroy("a");
    await store.set("a", loaded);
    expect(await store.all()).toEqual({});
  });

  it("keeps one of the last saves when both instances save a session many times at once", async (context) => {
    const stores = (await open(context)).map(promised);
    await stores[0]!.set("a", sessionOf("ada"));
    const loaded = await Promise.all(stores.map((store) => store.get("a")));
    await Promise.all(
      Array.from({ length: 200 }, (_, i) =>
        stores[i % 2]!.set("a", Object.assign(loaded[i % 2]!, { user: `${i}` })),
      ),
    );
    expect((await stores[0]!.get("a"))!.user).toBeOneOf(["198", "199"]);
  });

  it("applies the calls of one instance in order, even if they are not awaited", async (context) => {
    const [store, other] = (await open(context)).map(promised);
    const steps = fc.array(fc.constantFrom("create", "save", "destroy"), { maxLength: 8 });
    let run = 0;
    const property = fc.asyncProperty(steps, async (calls) => {
      const id = `${run++}`;
      await other!.set(id, sessionOf("first"));
      const loaded = (await store!.get(id))!;
      let expected: string | undefined = "first";
      let isDestroyed = false;
      const pending = calls.map((call, i) => {
        const user = `${i}`;
        if (call === "destroy") {
          [expected, isDestroyed] = [undefined, true];
          return store!.destroy(id);
        }
        if (call === "create" || !isDestroyed) expected = user;
        return store!.set(id, call === "create" ? sessionOf(user) : Object.assign(loaded, { user }));
      });
      const [last] = await Promise.all([store!.get(id), ...pending]);
      expect([last?.user, (await other!.get(id))?.user]).toEqual([expected, expected]);
    });
    await fc.assert(property, { numRuns: 40 });
  });
});
