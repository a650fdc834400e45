import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

const program = fileURLToPath(new URL("../mutants/main.mjs", import.meta.url));
/** One mutant each in the ring, votequorum, replicas and knet. */
const MUTANTS = [
  "delivered across a hole",
  "majority off by one",
  "replica: half is a majority",
  "link up after one answer",
];

/** The whole list takes a quarter of an hour: `npm test -- mutants`. */
it("kills a mutant of each kind within its budget", () => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, "--only", MUTANTS.join()], {
    encoding: "utf8",
  });
  expect(status, `${stdout}${stderr}`).toBe(0);
  expect(stdout).toMatch(/^4 of 4 mutants killed/m);
});
