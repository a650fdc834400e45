import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { openTestCluster } from "@corosync/embedded/testing";
import { waitFor } from "@corosync/lab-process";
import express from "express";
import session, { type SessionData } from "express-session";
import { describe, it, type TestContext } from "vitest";
import type { SessionStore } from "../src/express-session.ts";
import { sessionStore } from "./patient-adapters.ts";
import { promised, sessionOf, type Three } from "./sessions.ts";

/** Serves a login, a logout and the user's name. Returns a function that requests a path. */
async function serve(store: SessionStore, { onTestFinished }: TestContext) {
  const server = express()
    .use(session({ store, secret: "for tests", resave: false, saveUninitialized: false }))
    .get("/login", (request, response) => {
      request.session.user = "ada";
      response.end();
    })
    .get("/logout", (request, response) => void request.session.destroy(() => response.end()))
    .get("/user", (request, response) => void response.end(request.session.user ?? "nobody"))
    .listen(0, "127.0.0.1");
  onTestFinished(() => {
    server.close().closeAllConnections();
  });
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  return async (path: string, cookie = "") => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers: { cookie } });
    const { status, headers } = response;
    return { status, text: await response.text(), cookie: headers.get("set-cookie")?.split(";")[0] };
  };
}

describe("sessionStore", () => {
  it("shows a login and a logout to the next request on any instance", { tags: "slow" }, async (context) => {
    await using cluster = await openTestCluster(3);
    const instances = await Promise.all(
      cluster.nodes.map(async (node) => serve(await sessionStore(node), context)),
    );
    for (let round = 0; round < 3; round++) {
      const request = (offset: number, path: string, cookie?: string) =>
        instances[(round + offset) % 3]!(path, cookie);
      const { cookie } = await request(0, "/login");
      context.expect((await request(1, "/user", cookie)).text).toBe("ada");
      await request(2, "/logout", cookie);
      context.expect((await request(0, "/user", cookie)).text).toBe("nobody");
    }
  });

  it("saves for Fastify only while the session has the expected generation", { tags: "slow" }, async ({
    expect,
  }) => {
    await using cluster = await openTestCluster(1);
    const store = promised(await sessionStore(cluster.nodes[0]!));
    const regenerated = { ...sessionOf("new"), __fastifySessionMetadata: { generation: "second" } };
    const refused = { code: "ENOENT" };
    await store.set("a", sessionOf("ada"));
    await store.compareAndSet("a", "a", sessionOf("bob"));
    expect(await store.get("a")).toMatchObject({ user: "bob" });

    // All three read the same stored session, and the first save changes it.
    const saves = [sessionOf("one"), sessionOf("two"), regenerated];
    await Promise.all(saves.map((data) => store.compareAndSet("a", "a", data)));
    await expect(store.compareAndSet("a", "a", sessionOf("late"))).rejects.toMatchObject(refused);
    expect(await store.get("a")).toMatchObject({ user: "new" });

    await store.destroy("a");
    await expect(store.compareAndSet("a", "second", regenerated)).rejects.toMatchObject(refused);
    expect(await store.get("a")).toBeNull();
  });

  it("leaves it to express-session to report a cookie whose date is not valid", { tags: "slow" }, async ({
    expect,
  }) => {
    await using cluster = await openTestCluster(1);
    const store = promised(await sessionStore(cluster.nodes[0]!));
    await store.set("a", {
      ...sessionOf("ada"),
      cookie: { originalMaxAge: null, expires: new Date(Number.NaN) },
    });
    expect(await store.get("a")).toMatchObject({ user: "ada" });
  });

  it("fails on an instance that is cut off, instead of returning a session that was destroyed", {
    tags: "slow",
  }, async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const stores = await Promise.all(cluster.nodes.map((node) => sessionStore(node)));
    await Promise.all(stores.map((store) => store.ready()));
    const [one, , three] = stores.map(promised) as Three<ReturnType<typeof promised>>;
    const impatient = promised(await sessionStore(cluster.nodes[2]!, { name: "default", waitMs: 50 }));
    await three.set("a", sessionOf("ada"));
    await cluster.cut(cluster.nodes[2]!);
    await one.destroy("a");
    await expect(impatient.get("a")).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
    await expect(impatient.set("b", sessionOf("bob"))).rejects.toThrow();
    const waiting = three.get("a");
    await cluster.heal();
    expect(await waiting).toBeNull();
  });

  it("refuses a second store without a name while the first is open", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    const first = await sessionStore(node);
    await expect(sessionStore(node)).rejects.toThrow("Give the second store its own name");
    await first.close();
    await sessionStore(node);
    await sessionStore(node, { name: "default" });
  });

  it("lists, counts and clears the sessions of its name", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const store = promised(await sessionStore(cluster.nodes[0]!));
    const other = promised(await sessionStore(cluster.nodes[0]!, { name: "admin" }));
    await Promise.all([
      store.set("a", sessionOf("ada")),
      store.set("b", sessionOf("bob")),
      other.set("c", sessionOf("cy")),
    ]);
    expect(await store.all()).toEqual({ a: sessionOf("ada"), b: sessionOf("bob") });
    expect(await store.length()).toBe(2);
    await store.clear();
    expect([await store.length(), await other.length()]).toEqual([0, 1]);
  });

  it("keeps a session as long as its cookie or ttlMs, and from the last touch", { tags: "slow" }, async ({
    expect,
  }) => {
    await using cluster = await openTestCluster(1);
    const store = promised(await sessionStore(cluster.nodes[0]!, { ttlMs: 100 }));
    await store.set("lasting", sessionOf("ada", 60_000));
    await store.set("expired", sessionOf("bob", -1));
    expect(await store.get("expired")).toBeNull();
    await Promise.all([
      store.set("touched", sessionOf("cy")),
      store.touch("touched", sessionOf("other", 60_000)),
    ]);
    await store.touch("absent", sessionOf("dan", 60_000));
    await store.set("brief", sessionOf("eve"));
    await waitFor(async () => expect(await store.get("brief")).toBeNull());
    const users = Object.entries((await store.all())!).map(([id, { user }]) => [id, user]);
    expect(users).toEqual([
      ["lasting", "ada"],
      ["touched", "cy"],
    ]);
  });

  it("keeps the expiry of the last save with disableTouch", { tags: "slow" }, async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const store = promised(await sessionStore(cluster.nodes[0]!, { disableTouch: true }));
    await store.set("a", sessionOf("ada", 60_000));
    await store.touch("a", sessionOf("ada", 3_600_000));
    const { cookie } = (await store.get("a"))!;
    expect(new Date(cookie.expires!).getTime() - Date.now()).toBeLessThan(70_000);
  });

  it("returns the expiry of the last touch, so that saving the session again does not end it", {
    tags: "slow",
  }, async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const store = promised(await sessionStore(cluster.nodes[0]!));
    await store.set("a", sessionOf("ada", 60_000));
    await store.touch("a", sessionOf("ada", 3_600_000));
    const { cookie } = (await store.get("a"))!;
    expect(new Date(cookie.expires!).getTime() - Date.now()).toBeGreaterThan(3_000_000);
  });

  it("passes an error to the callback for data that JSON cannot hold", { tags: "slow" }, async ({
    expect,
  }) => {
    await using cluster = await openTestCluster(1);
    const store = await sessionStore(cluster.nodes[0]!);
    const data = { ...sessionOf("ada"), count: 1n } as SessionData;
    await expect(promised(store).set("a", data)).rejects.toThrow(TypeError);
  });
});
