import { readFileSync } from "node:fs";
import { it } from "vitest";
import { compileCProgram } from "../src/c-programs.ts";
import { joinedStress, type StressClient, startStress } from "../src/stress-client.ts";
import { expectOneOrder } from "./delivery-check.ts";
import { withCluster } from "./interop-cluster.ts";

/** The messages of each sender. V8 optimizes a function after some thousand calls. */
const COUNT = 3000;
const BYTES = 4000;
/** Without these, it depends on timing how far V8 optimizes within the test. */
const OPTIMIZE = ["--no-maglev", "--stress-inline"];
const NOBODY = 65_534;
const CPG = new URL("../../../packages/cpg/dist/index.js", import.meta.url);

/** A program that does nothing but read, so that V8 specializes Node's own functions for the client's calls. */
const reader = (total: number) => `
  import { joinGroup } from "${CPG}";
  const group = await joinGroup("g");
  console.log("joined");
  let count = 0;
  for await (const { type } of group) if (type === "message" && ++count === ${total}) console.log("done");`;

it("every kind of client keeps working when its code and the daemon's have been optimized", () =>
  withCluster(["ts", "c"], { tokenTimeoutMs: 10_000 }, async (cluster) => {
    const { lab } = cluster;
    const ours = lab.host(1);
    await ours.run(["sh", "-c", `printf 'uidgid {\\nuid: ${NOBODY}\\n}\\n' >> /etc/corosync/corosync.conf`]);
    ours.start("ts", { nodeArgs: OPTIMIZE });
    cluster.start(2);
    await cluster.waitForRing(cluster.numbers);
    const options = { group: "g", seed: 1, minLengthBytes: BYTES, maxLengthBytes: BYTES };
    // Our daemon maps the ring buffers of root, but uses file calls for those of other users.
    ours.writeEtc("cpg-stress", readFileSync(await compileCProgram("cpg-stress")), 0o755);
    const asNobody = `setpriv --reuid=${NOBODY} /etc/corosync/cpg-stress --group g --seed 1 --min-length ${BYTES} --max-length ${BYTES}`;
    const clients: StressClient[] = await Promise.all([
      startStress(ours, "ts", options),
      startStress(ours, "c", options),
      joinedStress(ours.spawn(asNobody.split(" ")), "c", options),
      startStress(lab.host(2), "ts", options),
    ]);
    const readers = lab.hosts.map((host) =>
      host.spawn([
        process.execPath,
        ...OPTIMIZE,
        "--input-type=module",
        "--eval",
        reader(clients.length * COUNT),
      ]),
    );
    await Promise.all(readers.map((one) => one.waitForLog(/^joined$/)));

    // On a slow link the messages arrive one by one, so each takes calls of its own.
    await ours.run("tc qdisc add dev eth0 root tbf rate 100mbit burst 20k limit 2m".split(" "));
    for (const client of clients) client.send(COUNT);
    await Promise.all(readers.map((one) => one.waitForLog(/^done$/)));
    await expectOneOrder(
      clients,
      clients.map((by) => ({ by, count: COUNT })),
    );
  }));
