import { SeededRandom } from "@corosync/simulator/seeded-random";
import { expect, it } from "vitest";
import { FaultCluster } from "../src/doctor/fault-cluster.ts";
import { FAULTS } from "../src/doctor/faults.ts";
import type { Fault } from "../src/doctor/run-faults.ts";
import { detectable, runFaults } from "../src/doctor/run-faults.ts";

/** Five faults in a running cluster and five in files. `npm test -- doctor` tests all of them. */
const DRAWN = { knet: 5, files: 5 } as const;

it("corosync-doctor diagnoses ten random faults", async () => {
  const seed = Number(process.env["TEST_SEED"]);
  const random = new SeededRandom(seed);
  const kind = random.next() < 0.5 ? "ts" : "c";
  const faults = Object.entries(DRAWN).flatMap(([cluster, count]) => {
    const left = detectable(FAULTS, kind).filter((fault) => fault.cluster === cluster);
    return Array.from({ length: count }, (): Fault => left.splice(random.next() * left.length, 1)[0]!);
  });
  const lines = [`TEST_SEED=${seed}`];
  const results = await runFaults(faults, kind, (line) => lines.push(line));
  const failed = results.filter(({ passed }) => !passed).map(({ fault }) => fault.title);
  expect(failed, lines.join("\n")).toEqual([]);
});

it.concurrent.for(["knet", "udpu"] as const)(
  "a survey does not disturb C members, with %s",
  async (name, { expect }) => {
    await using cluster = await FaultCluster.open(name, "c", [1]);
    const logs = [2, 3].map((number) => cluster.lab.node(number).log);
    const before = logs.map(({ lines }) => lines.length);
    const rings = () => cluster.numbers.map((number) => cluster.lab.node(number).ring);
    const ringsBefore = structuredClone(rings());

    const { output } = await cluster.diagnose(1, performance.now());

    expect(output).toMatch(/node 2 .*node 3 .*no report was received/);
    const survey = await cluster.run(1, "corosync-cmapctl", "-m", "stats", "stats.survey.");
    expect(survey).toMatch(/stats\.survey\.number \(u32\) = [1-9]/);
    expect(rings()).toEqual(ringsBefore);
    const logged = logs.flatMap(({ lines }, index) => lines.slice(before[index]));
    // Knet may still be bringing up the links and measuring their MTU.
    expect(logged.filter((line) => !/pmtud:|Resetting MTU|best link:|link: \d is up/.test(line))).toEqual([]);
  },
);

it.concurrent("a changed port is not loaded, although C has it in its map after a reload", async ({
  expect,
}) => {
  await using cluster = await FaultCluster.open("pair", "c");
  const section = "interface {\nlinknumber: 0\nmcastport: 5500\n}\n";
  for (const number of cluster.numbers)
    cluster.edit(number, (text) => text.replace("totem {\n", `totem {\n${section}`));
  await cluster.run(1, "corosync-cfgtool", "-R");
  expect(await cluster.run(1, "corosync-cmapctl", "-g", "totem.interface.0.mcastport")).toContain("5500");

  const { output } = await cluster.diagnose(1, performance.now());

  expect(output).toContain("These configuration keys differ: totem.interface.0.mcastport.");
});
