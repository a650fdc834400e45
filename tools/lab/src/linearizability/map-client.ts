/**
 * map-client NAME SKEW_MS [STORAGE]
 *
 * Reads and writes random keys of a replicated map, with a wall clock that is wrong by SKEW_MS. It prints a line before
 * each write and after each call, with the time of the machine's monotonic clock. It closes the map on SIGTERM.
 */
import { writeSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@corosync/client";
import { replicatedMap } from "@corosync/replica";

const KEYS = 24;
const CALLERS = 3;
/** Far longer than a key goes without a write, so an entry expires only if the shared time jumps. */
const OPTIONS = { ttlMs: 600_000, waitMs: 1500 };

const [name, skewMs, storage] = process.argv.slice(2);
const rightTime = Date.now;
Date.now = () => rightTime() + Number(skewMs);
const nowMs = () => Number(process.hrtime.bigint() / 1000n) / 1000;

/** The line must have left this process before a kill can. */
function print(line: string): void {
  for (;;)
    try {
      writeSync(1, `${line}\n`);
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
    }
}

const cluster = await connect({ reconnect: { initialMs: 50, maxMs: 300 } });
const map = await replicatedMap<string>(cluster, "registers", storage === undefined ? {} : { storage });
process.on("SIGTERM", () => void cluster.close().then(() => process.exit(0)));
void map.replicated.ended.then(
  ({ code, message }) => code === "CS_ERR_BAD_HANDLE" || print(`stopped ${message}`),
);
let count = 0;

async function call(): Promise<void> {
  const key = `${Math.floor(Math.random() * KEYS)}`;
  const startMs = nowMs();
  if (Math.random() < 0.6) {
    const value = await map.read(key, OPTIONS).catch(() => null);
    if (value !== null) print(`read ${key} ${value ?? "-"} ${startMs} ${nowMs()}`);
    return;
  }
  const value = `${name}.${++count}`;
  print(`write ${key} ${value} ${startMs} Infinity`);
  await map.set(key, value, OPTIONS).then(
    () => print(`written ${key} ${value} ${startMs} ${nowMs()}`),
    ({ code }) => code === "CS_ERR_LIBRARY" || print(`refused ${key} ${value}`),
  );
}

for (let caller = 0; caller < CALLERS; caller++)
  void (async () => {
    for (;;) await call().then(() => pause(Math.random() * 40));
  })();
