// recipes.mjs NAME: runs a recipe on three nodes, and prints what happened as JSON.
import { setTimeout as sleep } from "node:timers/promises";
import { openTestCluster } from "@corosync/embedded/testing";

const cluster = await openTestCluster(3);

const recipes = {
  async fastify() {
    const { createApp } = await import("./fastify-app.mjs");
    const apps = await Promise.all(cluster.nodes.map((node) => createApp(node, "s".repeat(32))));
    const first = await apps[0].inject("/");
    const headers = { cookie: first.headers["set-cookie"].split(";")[0] };
    const bodies = [first.body];
    for (const app of apps.slice(1)) bodies.push((await app.inject({ url: "/", headers })).body);
    return bodies;
  },

  async nest() {
    const { NestFactory } = await import("@nestjs/core");
    const { CACHE_MANAGER } = await import("@nestjs/cache-manager");
    const { sharedCache } = await import("./nest-cache.mjs");
    const create = (node) =>
      NestFactory.createApplicationContext(
        { module: class {}, imports: [sharedCache(node)] },
        { logger: false },
      );
    const apps = await Promise.all(cluster.nodes.map(create));
    const [one, two, three] = apps.map((app) => app.get(CACHE_MANAGER));
    const values = [
      await one.wrap("key", () => "computed by one"),
      await two.wrap("key", () => "computed by two"),
    ];
    await three.del("key");
    return [...values, (await one.get("key")) ?? null];
  },

  async job() {
    const { every } = await import("./every.mjs");
    const ticks = [];
    const stops = cluster.nodes.map(() => new AbortController());
    const loops = cluster.nodes.map((node, i) =>
      every(node, "job", 200, (tick) => ticks.push(tick), stops[i].signal),
    );
    while (ticks.length < 5) await sleep(20);
    stops[0].abort();
    await cluster.kill(cluster.nodes[0]);
    for (const count = ticks.length + 5; ticks.length < count;) await sleep(20);
    for (const stop of stops) stop.abort();
    await Promise.all(loops);
    return ticks;
  },
};

console.log(JSON.stringify(await recipes[process.argv[2]]()));
await cluster.close();
