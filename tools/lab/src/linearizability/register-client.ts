/**
 * register-client NAME SKEW_MS TARGETS [STORAGE [SELF PEER...]]
 *
 * Reads and writes random keys, with a wall clock that is wrong by SKEW_MS. TARGETS is "map" for a replicated map, or
 * "map,service" for a service too. The program prints a line before each write and after each call, with the target and
 * the time of the machine's monotonic clock. It closes the cluster on SIGTERM.
 * With SELF it is an embedded instance, which passes each line of its input to `setPeers`.
 */
import { mkdirSync, writeSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@corosync/client";
import { openCluster } from "@corosync/embedded";
import { replicatedMap } from "@corosync/replica";
import { service } from "./register-service.ts";

const KEYS = 24;
/** The smallest limit. A member then keeps so little of the log that one which was away often needs a snapshot. */
const STORE_BYTES = 2 ** 20;
const CALLERS = 3;
/** Far longer than a key goes without a write, so an entry expires only if the shared time jumps. */
const OPTIONS = { ttlMs: 600_000, waitMs: 1500 };

const [name, skewMs, targets, storage, self, ...peers] = process.argv.slice(2);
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

async function openInstance(self: string, stateDirectory: string) {
  mkdirSync(stateDirectory, { recursive: true });
  const instance = await openCluster({
    self,
    peers,
    stateDirectory,
    insecure: true,
    maxStoreBytes: STORE_BYTES,
    services: [join(import.meta.dirname, "register-service.js")],
  });
  createInterface({ input: process.stdin }).on("line", (line) =>
    instance.setPeers(line.split(" ")).then(() => print("changed")),
  );
  return instance;
}

const cluster = await (self === undefined
  ? connect({ reconnect: { initialMs: 50, maxMs: 300 } })
  : openInstance(self, storage!));
const options =
  self === undefined ? { maxStoreBytes: STORE_BYTES, storage: storage ?? (false as const) } : {};
const map = await replicatedMap<string>(cluster, "registers", options);
process.on("SIGTERM", () => void cluster.close().then(() => process.exit(0)));
void map.replicated.ended.then(
  ({ code, message }) => code === "CS_ERR_BAD_HANDLE" || print(`map stopped ${message}`),
);
let count = 0;

interface Registers {
  read(key: string): Promise<string | undefined>;
  /** Resolves with the number of the write, if the target numbers its writes. */
  write(key: string, value: string): Promise<number | "">;
}

const withinWait = () => ({ signal: AbortSignal.timeout(OPTIONS.waitMs) });
const registersOf: Record<string, Registers> = {
  map: {
    read: (key) => map.read(key, { waitMs: OPTIONS.waitMs }),
    write: (key, value) => map.set(key, value, OPTIONS).then(() => ""),
  },
  service: {
    read: async (key) => cluster.service(service).read(key, withinWait()),
    write: async (key, value) => cluster.service(service).write({ key, value }, withinWait()),
  },
};

async function call(target: string): Promise<void> {
  const registers = registersOf[target]!;
  const key = `${Math.floor(Math.random() * KEYS)}`;
  const startMs = nowMs();
  if (Math.random() < 0.6) {
    const value = await registers.read(key).catch(() => null);
    if (value !== null) print(`${target} read ${key} ${value ?? "-"} ${startMs} ${nowMs()}`);
    return;
  }
  const value = `${name}.${++count}`;
  print(`${target} write ${key} ${value} ${startMs} Infinity`);
  await registers.write(key, value).then(
    (number) => print(`${target} written ${key} ${value} ${startMs} ${nowMs()} ${number}`),
    ({ code }) => code === "CS_ERR_LIBRARY" || print(`${target} refused ${key} ${value}`),
  );
}

for (const target of targets!.split(","))
  for (let caller = 0; caller < CALLERS; caller++)
    void (async () => {
      for (;;) await call(target).then(() => pause(Math.random() * 40));
    })();
