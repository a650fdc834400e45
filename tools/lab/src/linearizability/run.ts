import { readdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { LabProcess } from "@corosync/lab-process";
import { SeededRandom } from "@corosync/simulator/seeded-random";
import type { DaemonKind } from "../daemon-node.ts";
import { createLab } from "../lab.ts";
import { checkRegister, type Operation } from "./register-checker.ts";

const CLIENT = resolve(import.meta.dirname, "../../dist/linearizability/register-client.js");
const SERVICE = resolve(import.meta.dirname, "../../dist/linearizability/register-service.js");
const HOSTS = [1, 2, 3];
/** The wall clock of the first host is an hour ahead, and that of the second an hour behind. */
const SKEWS_MS = [3_600_000, -3_600_000, 0];
const LIMIT = { timeoutMs: 60_000 };

export interface RunOptions {
  /** The daemon of each of the three hosts, or null for embedded instances, which are always on disk. */
  readonly kinds: readonly DaemonKind[] | null;
  /** Whether the map is on disk. Only then do all hosts lose power at once. */
  readonly storage: boolean;
  readonly seed: number;
  /** Faults are injected for this long, and at least until each kind has come once. */
  readonly seconds: number;
  readonly report: (line: string) => void;
}

export interface RunResult {
  readonly faults: number;
  /** The history of the map, and then that of the service, unless a host runs C Corosync. */
  readonly histories: readonly History[];
}

export interface History {
  readonly target: "map" | "service";
  readonly reads: number;
  readonly writes: number;
  readonly unknownWrites: number;
  readonly problems: readonly string[];
}

/** Runs clients of a replicated map and of a service on three hosts under faults, and checks their history. */
export async function runLinearizability({
  kinds,
  storage,
  seed,
  seconds,
  report,
}: RunOptions): Promise<RunResult> {
  await using lab = await createLab();
  const hasService = !kinds?.includes("c");
  const targets = hasService ? (["map", "service"] as const) : (["map"] as const);
  lab.writeConfig({ tokenTimeoutMs: 1000, service: hasService ? SERVICE : [] });
  const random = new SeededRandom(seed);
  const everyClient: LabProcess[] = [];
  const clients = new Map<number, LabProcess>();
  const directoryOf = (host: number) => join(lab.host(host).directory, "map");
  const hold = () => pause(200 + random.below(3000));
  const addressesOf = (hosts: readonly number[]) => hosts.map((host) => lab.host(host).address);
  const startClient = (host: number) => {
    const args = [`c${everyClient.length}`, `${SKEWS_MS[host - 1]}`, targets.join()];
    if (storage) args.push(directoryOf(host));
    if (kinds === null) args.push(...addressesOf([host, ...HOSTS]));
    const client = lab.host(host).spawn([process.execPath, CLIENT, ...args], args[0]);
    everyClient.push(client);
    clients.set(host, client);
  };
  const startDaemon = async (host: number) => {
    if (kinds === null) return;
    await lab
      .host(host)
      .start(kinds[host - 1]!)
      .process.waitForLog(/ready to provide service/, LIMIT);
  };
  const powerOn = (hosts: readonly number[]) =>
    Promise.all(hosts.map((host) => startDaemon(host).then(() => startClient(host))));
  const cutPower = async (hosts: readonly number[], meanwhile: () => unknown = hold) => {
    await Promise.all(
      hosts
        .flatMap((host) => [clients.get(host)!, ...(kinds === null ? [] : [lab.node(host).process])])
        .map((each) => each.kill("SIGKILL")),
    );
    await meanwhile();
    await powerOn(hosts);
  };
  const suspend = async ({ pid }: LabProcess) => {
    process.kill(pid, "SIGSTOP");
    await hold().finally(() => process.kill(pid, "SIGCONT"));
  };
  const restartClient = async (host: number, signal: NodeJS.Signals, meanwhile: () => unknown = hold) => {
    await clients.get(host)!.kill(signal);
    await meanwhile();
    startClient(host);
  };
  const split = async (...parts: number[][]) => {
    await lab.partition(...parts);
    await pause(2000).then(hold);
    await lab.heal();
  };
  const eraseServiceFiles = (host: number) => {
    const directory = join(lab.host(host).directory, "lib");
    for (const name of readdirSync(directory)) if (name.startsWith("service_")) rmSync(join(directory, name));
  };
  const faults: Record<string, (host: number) => Promise<unknown>> = {
    "kill a program": (host) => restartClient(host, "SIGKILL"),
    "close a program": (host) => restartClient(host, "SIGTERM"),
    "pause a program": (host) => suspend(clients.get(host)!),
    ...(kinds === null
      ? {
          "change the peers, and change them back": async (host) => {
            const setPeers = (hosts: readonly number[]) =>
              clients.get(host)!.ask(addressesOf(hosts).join(" "), /^changed/, LIMIT);
            await setPeers(HOSTS.filter((other) => other === host || random.chance(0.5)));
            await (random.chance(0.5)
              ? hold()
              : split(
                  [host],
                  HOSTS.filter((other) => other !== host),
                ));
            await allWrite();
            await setPeers(HOSTS);
          },
        }
      : {
          "kill a daemon": (host) =>
            lab
              .node(host)
              .process.kill("SIGKILL")
              .then(hold)
              .then(() => startDaemon(host)),
          "pause a daemon": (host) => suspend(lab.node(host).process),
        }),
    "cut off a host": (host) =>
      split(
        [host],
        HOSTS.filter((other) => other !== host),
      ),
    "isolate every host": () => split([1], [2], [3]),
    "cut the power of a host": (host) => cutPower([host]),
    ...(storage && {
      "cut the power of all hosts": () => cutPower(HOSTS),
      "erase a disk": (host) =>
        restartClient(host, "SIGKILL", () => rmSync(directoryOf(host), { recursive: true })),
    }),
    // An embedded instance has these files on the disk of its map.
    ...(hasService &&
      kinds !== null && {
        "erase the service's files": (host) => cutPower([host], () => eraseServiceFiles(host)),
      }),
  };
  /** No fault may keep any client from writing once it is over. */
  const allWrite = () =>
    Promise.all(
      [...clients.values()].flatMap((client) =>
        targets.map((target) =>
          client.waitForLog(new RegExp(`^${target} written`), { from: client.log.lines.length, ...LIMIT }),
        ),
      ),
    );

  await powerOn(HOSTS);
  const names = Object.keys(faults);
  const startMs = performance.now();
  let count = 0;
  for (; count < names.length || performance.now() - startMs < seconds * 1000; count++) {
    await allWrite();
    await pause(random.below(1000));
    const [name, host] = [names[count] ?? random.pick(names), random.pick(HOSTS)];
    report(`${((performance.now() - startMs) / 1000).toFixed(1)} s: ${name} (${host})`);
    await faults[name]!(host);
  }
  await allWrite();
  await pause(500);
  await Promise.all([...clients.values()].map((client) => client.kill("SIGKILL")));
  const lines = everyClient.flatMap(({ log }) => log.lines);
  return { faults: count, histories: targets.map((target) => checkHistory(target, lines)) };
}

function checkHistory(target: History["target"], allLines: readonly string[]): History {
  const lines = allLines.flatMap((line) => (line.startsWith(target) ? line.slice(target.length + 1) : []));
  const valuesByNumber = new Map<string, string>();
  const problems = lines.filter((line) => line.startsWith("stopped"));
  const calls = new Map<string, Operation & { readonly key: string }>();
  for (const [i, line] of lines.entries()) {
    const [type, key = "", value = "", start, end, number] = line.split(" ");
    if (number) {
      const other = valuesByNumber.get(number);
      if (other !== undefined) problems.push(`${other} or ${value} was lost: both have the number ${number}`);
      valuesByNumber.set(number, value);
    }
    const call = { key, value: value === "-" ? null : value, startMs: Number(start), endMs: Number(end) };
    if (type === "read") calls.set(`${i}`, { type: "read", ...call });
    else if (type === "refused") calls.delete(value);
    else if (type === "write" || type === "written") calls.set(value, { type: "write", ...call });
  }
  const all = [...calls.values()];
  for (const key of new Set(all.map((call) => call.key)))
    for (const problem of checkRegister(all.filter((call) => call.key === key)))
      problems.push(`key ${key}: ${problem}`);
  const reads = all.filter(({ type }) => type === "read").length;
  const unknownWrites = all.filter(({ endMs }) => endMs === Infinity).length;
  return { target, reads, writes: all.length - reads - unknownWrites, unknownWrites, problems };
}
