import { randomInt } from "node:crypto";
import { SeededRandom } from "@corosync/simulator/seeded-random";
import { expect, it } from "vitest";
import type { Fault } from "../src/doctor/fault.ts";
import { FAULTS } from "../src/doctor/faults.ts";
import { playable, playFaults } from "../src/doctor/play-faults.ts";

/** Five faults in a running cluster and five in files. `npm run test:doctor` plays all of them. */
const DRAWN = { knet: 5, files: 5 } as const;

it("corosync-doctor names the causes of ten faults drawn by chance", { timeout: 120_000 }, async () => {
  const seed = Number(process.env["COROSYNC_DOCTOR_SEED"] ?? randomInt(2 ** 31));
  const random = new SeededRandom(seed);
  const kind = random.next() < 0.5 ? "ts" : "c";
  console.log(`COROSYNC_DOCTOR_SEED=${seed}`);
  const faults = Object.entries(DRAWN).flatMap(([ward, count]) => {
    const left = playable(FAULTS, kind).filter((fault) => fault.ward === ward);
    return Array.from({ length: count }, (): Fault => left.splice(random.next() * left.length, 1)[0]!);
  });
  const played = await playFaults(faults, kind, (line) => console.log(line));
  expect(played.filter(({ isRight }) => !isRight).map(({ fault }) => fault.title)).toEqual([]);
});
