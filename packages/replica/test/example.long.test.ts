import { createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { LabProcess } from "@corosync/lab-process";
import { afterEach, expect, it } from "vitest";
import { InProcessDaemons, type MemoryNode } from "./in-process-daemons.ts";

const EXAMPLE = fileURLToPath(
  new URL("../../../examples/store-and-queue/store-and-queue.mjs", import.meta.url),
);
const programs: LabProcess[] = [];
const ring = new InProcessDaemons(3);

afterEach(async () => {
  await Promise.all(programs.splice(0).map((program) => program.kill()));
  await ring.stop();
});

async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  await new Promise((resolve) => server.close(resolve));
  return typeof address === "object" && address !== null ? address.port : 0;
}

interface Program {
  readonly address: string;
  ask(method: string, path: string, body?: string): Promise<unknown>;
  kill(): void;
}

/** Runs the example as its own process, which prints its address when it is ready for requests. */
async function start({ socketDirectory }: MemoryNode): Promise<Program> {
  const environment = { ...process.env, PORT: `${await freePort()}`, COROSYNC_SOCKET_DIR: socketDirectory };
  const program = new LabProcess([process.execPath, EXAMPLE], { env: environment });
  programs.push(program);
  const address = await program.waitForLog(/^/);
  return {
    address,
    ask: async (method, path, body) => {
      const response = await fetch(`${address}${path}`, { method, ...(body === undefined ? {} : { body }) });
      return response.ok ? response.json() : response.text();
    },
    kill: () => program.signal("SIGKILL"),
  };
}

it("shares a store and a job queue, and loses nothing when a program is killed", async () => {
  const nodes = await Promise.all([ring.start(1), ring.start(2), ring.start(3)]);
  const [one] = await Promise.all([start(nodes[0]!), start(nodes[2]!)]);
  await one.ask("PUT", "store/colour", "green");
  await one.ask("POST", "jobs", "wash");
  const two = await start(nodes[1]!);
  expect(await two.ask("GET", "store/colour")).toBe("green");
  await two.ask("POST", "jobs", "dry");
  one.kill();
  expect(await two.ask("DELETE", "jobs")).toBe("wash");
  expect(await two.ask("DELETE", "jobs")).toBe("dry");
  expect(await two.ask("DELETE", "jobs")).toBeNull();
});

it("gives each job to one program, and notifies browsers of each change", async () => {
  const nodes = await Promise.all([ring.start(1), ring.start(2)]);
  const programs = await Promise.all(nodes.map(start));
  const numbers = Array.from({ length: 20 }, (_, i) => `${i}`);
  const live = await fetch(`${programs[1]!.address}live`);
  for (const number of numbers) await programs[0]!.ask("POST", "jobs", number);
  const taken = await Promise.all(numbers.map((_, i) => programs[i % 2]!.ask("DELETE", "jobs")));
  expect(new Set(taken)).toEqual(new Set(numbers));
  let received = "";
  for await (const chunk of live.body!.pipeThrough(new TextDecoderStream())) {
    received += chunk;
    if (received.split('"key":').length > 2 * numbers.length) break;
  }
  expect(received).toMatch(/^data: {"writable":true,"readOnlyReason":null}\n\ndata: {"nodeId":2}\n\n/);
  expect((await fetch(`${programs[0]!.address}favicon.ico`)).status).toBe(404);
});
