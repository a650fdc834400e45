// upgrade-caller PROJECT DIRECTORY SELF [PEER...]
//
// Adds values to the services "strict" and "loose" of a project until SIGTERM, with the packages that the project has
// installed: embedded if there are peers, otherwise beside the host's daemon. It prints each value that was acknowledged.
// It answers the line "health" with the node's health, and the name of a service with all values of that service.
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";

const [project, stateDirectory, self, ...peers] = process.argv.slice(2);
const load = (/** @type {string} */ name) =>
  import(`${project}/node_modules/@corosync/${name}/dist/index.js`);
const moduleOf = (/** @type {string} */ name) => `${project}/${name}.mjs`;
const NAMES = ["strict", "loose"];
const cluster =
  peers.length > 0
    ? await (await load("embedded")).openCluster({
        self,
        peers,
        stateDirectory,
        secret: "0123456789abcdef".repeat(4),
        services: NAMES.map(moduleOf),
      })
    : await (await load("client")).connect();
const serviceOf = async (/** @type {string} */ name) => (await import(moduleOf(name))).service;

createInterface({ input: process.stdin }).on("line", async (line) => {
  const answer = line === "health" ? cluster.health() : cluster.service(await serviceOf(line)).all();
  console.log(`answer ${JSON.stringify(await answer)}`);
});
const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());

/** A call may fail, because a service may pause during the upgrade. @param {string} name */
async function addValues(name) {
  const client = cluster.service(await serviceOf(name));
  for (let count = 0; !stop.signal.aborted; count++) {
    const value = `${self}/${process.pid}/${count}`;
    await client.add(value, { signal: stop.signal }).then(
      () => console.log(`${name} acknowledged ${value}`),
      (/** @type {Error} */ error) => console.log(`${name} failed: ${error.message}`),
    );
    await pause(10);
  }
}

await Promise.all(NAMES.map(addValues));
await cluster.close();
process.exit();
