// upgrade-member CHECKOUT DIRECTORY SELF [PEER...]
//
// Writes to a map under a lock until SIGTERM, with the packages of one checkout: embedded if there are peers, otherwise
// beside the host's daemon. It prints each key that was acknowledged, and answers a line with all keys of the map.
import { createInterface } from "node:readline";

const [checkout, stateDirectory, self, ...peers] = process.argv.slice(2);
const load = (/** @type {string} */ name) => import(`${checkout}/packages/${name}/dist/index.js`);
const cluster =
  peers.length > 0
    ? await (await load("embedded")).openCluster({
        self,
        peers,
        stateDirectory,
        secret: "0123456789abcdef".repeat(4),
      })
    : await (await load("client")).connect();
const storage = peers.length > 0 ? {} : { storage: stateDirectory };
const map = await (await load("replica")).replicatedMap(cluster, "written", storage);
const locks = cluster.service((await load("lock")).service);

createInterface({ input: process.stdin }).on("line", async () => {
  await map.sync();
  console.log(`keys ${[...map.keys()].join(" ")}`);
});
const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());
for (let count = 0; !stop.signal.aborted; count++) {
  const key = `${self}/${process.pid}/${count}`;
  const lock = await locks.acquire("turn");
  await map.set(key, Buffer.alloc(1000), { lock });
  await lock.release();
  console.log(`acknowledged ${key}`);
}
await cluster.close();
process.exit();
