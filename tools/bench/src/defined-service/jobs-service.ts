import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

// The query of this module's URL names the checkout whose packages are measured.
const checkout = new URL(import.meta.url).searchParams.get("checkout") ?? "";
const file = createRequire(join(checkout, "package.json")).resolve("@corosync/service");
const { defineService }: typeof import("@corosync/service") = await import(pathToFileURL(file).href);

interface Job {
  owner: string;
  tries: number;
  due: number;
  note: string;
}

/** A state of small records, which are the slowest to serialize. Each takes about 130 bytes. */
export const service = defineService({
  name: "jobs",
  id: 20,
  requireQuorum: true,
  initial: () => new Map<string, Job>(),
  commands: {
    add(jobs, count: number) {
      for (let i = 0; i < count; i++)
        jobs.set(`job-${jobs.size}`, {
          owner: `worker-${i % 50}`,
          tries: i % 3,
          due: 1.7e12 + i,
          note: "x".repeat(40),
        });
    },
    retry: (jobs, index: number) => ++jobs.get(`job-${index}`)!.tries,
  },
});
