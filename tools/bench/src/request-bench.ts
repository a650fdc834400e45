/**
 * request-bench
 *
 * The twin of tools/lab/c/request-bench.c on @corosync/client, with the same input and output. Each call is awaited
 * before the next one is made.
 */
import { createInterface } from "node:readline";
import { connect } from "@corosync/client";

const KEY = "bench.value";
/** The C program tracks another key, because it would not read the changes that this program makes. */
const TRACKED_KEY = "bench.tracked-by-node";

await using cluster = await connect();
const { cmap, cpg } = cluster;
const changes = (await cmap.track(TRACKED_KEY)).events();
const group = await cpg.join(`bench.process.${process.pid}`);
const messages = group.events();
await messages.next();
let changeCount = 0;

/** The daemon ignores a write that changes nothing, so each value differs from the previous one. */
function change(key: string, value: Buffer): Promise<void> {
  value.writeUInt32LE(changeCount++);
  return cmap.set(key, "bin", value);
}

async function iterate(keyCount: number): Promise<void> {
  let found = 0;
  for await (const _ of cmap.entries(`bench.${keyCount}.`)) found++;
  if (found !== keyCount) throw new Error(`expected ${keyCount} keys, but found ${found}`);
}

/** The events end with this process's own leave. */
async function joinAndLeave(name: string): Promise<void> {
  const joined = await cpg.join(name);
  await joined.leave();
  await Array.fromAsync(joined);
}

/** Each operation gets a buffer whose length is the size. */
const OPERATIONS: Readonly<Record<string, (bytes: Buffer) => Promise<unknown>>> = {
  get: () => cmap.get(KEY),
  set: (bytes) => change(KEY, bytes),
  track: (bytes) => change(TRACKED_KEY, bytes).then(() => changes.next()),
  multicast: (bytes) => group.multicast(bytes).then(() => messages.next()),
  iterate: ({ length }) => iterate(length),
  join: ({ length }) => joinAndLeave(`bench.${length}`),
  membership: ({ length }) => cpg.membership(`bench.${length}`),
  connect: async () => (await connect({ services: ["cmap"] })).close(),
  quorate: () => cluster.quorum.isQuorate(),
  votes: () => cluster.votequorum.information(),
  status: () => cluster.cfg.nodeStatus(2),
  reload: () => cluster.cfg.reload(),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name = "", size, seconds] = line.split(" ");
  const call = OPERATIONS[name];
  if (call === undefined) throw new Error(`unknown operation "${name}"`);
  const bytes = Buffer.alloc(Number(size));
  if (name === "get") await change(KEY, bytes);
  const startMs = performance.now();
  const endMs = startMs + Number(seconds) * 1000;
  let calls = 0;
  do {
    await call(bytes);
    calls++;
  } while (performance.now() < endMs);
  console.log(`result ${name} ${calls} ${((performance.now() - startMs) / 1000).toFixed(6)}`);
}
