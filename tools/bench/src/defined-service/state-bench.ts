/**
 * node --expose-gc state-bench CHECKOUT
 *
 * Runs commands and queries in the state machine of a built checkout, without a cluster. It prints a JSON object with
 * the processor time of each, and with the memory that the state takes.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { ServiceDefinition } from "@corosync/service";

const file = createRequire(join(process.argv[2] ?? "", "package.json")).resolve("@corosync/service/internal");
const { StateMachine, serialize }: typeof import("@corosync/service/internal") = await import(
  pathToFileURL(file).href
);

const ENTRIES = 100_000;
/** The numbers of entries with which the serialized state has 0.5 MB and 50 MB. */
const [FEW_ENTRIES, MANY_ENTRIES] = [4750, 426_000];

function stateOf(count: number) {
  const ids = Array.from({ length: count }, (_, id) => id);
  return {
    accounts: new Map(ids.map((id) => [`a${id}`, { id, balance: 100, owner: `o${id}` }])),
    jobs: ids.map((id) => ({ id, done: id % 2 === 0 })),
  };
}
type State = ReturnType<typeof stateOf>;

function transfer({ accounts }: State, turn: number): void {
  accounts.get(`a${turn % accounts.size}`)!.balance--;
  accounts.get(`a${(turn * 7919) % accounts.size}`)!.balance++;
}

function fail(state: State, turn: number): never {
  const key = `a${turn % state.accounts.size}`;
  const account = state.accounts.get(key)!;
  transfer(state, turn);
  state.accounts.delete(key);
  state.accounts.set(key, account);
  state.jobs.push({ id: turn, done: false });
  state.jobs.pop();
  throw new Error("refused");
}

const SCANS: Record<string, (state: State) => number> = {
  "for-of over a Map": ({ accounts }) => {
    let sum = 0;
    for (const account of accounts.values()) sum += account.balance;
    return sum;
  },
  "filter of an array": ({ jobs }) => jobs.filter((job) => job.done).length,
  "for-of over an array": ({ jobs }) => {
    let sum = 0;
    for (const job of jobs) sum += job.id;
    return sum;
  },
  "index loop over an array": ({ jobs }) => {
    let sum = 0;
    for (let at = 1; at < jobs.length; at++) sum += jobs[at]!.id;
    return sum;
  },
};

/** Returns a function that runs `work` as a command, and returns the microseconds for each call in the best of 7 runs. */
function machineWith(
  count: number,
): (work: (state: State, turn: number) => unknown, calls: number) => number {
  let current: (state: State, turn: number) => unknown = transfer;
  const commands = { run: (state: State, turn: number) => current(state, turn) };
  const definition = { name: "bench", id: 30, initial: () => stateOf(count), commands };
  const machine = new StateMachine(definition as ServiceDefinition, new Map());
  const entry = { nowMs: 0, seed: "" };
  machine.run({
    ...entry,
    type: "start",
    view: { epochId: "", members: [], operations: ["run"] },
    culprits: [],
  });
  return (work, calls) => {
    current = work;
    const texts = Array.from({ length: calls }, (_, turn) => `run ${serialize(turn * 101)}`);
    const runs = Array.from({ length: 7 }, () => {
      const start = process.cpuUsage();
      for (const text of texts)
        machine.run({ nowMs: 0, seed: "", type: "command", text, caller: "1.1.1", needsReply: true });
      const { user, system } = process.cpuUsage(start);
      return (user + system) / calls;
    });
    return Math.min(...runs);
  };
}

async function heapMb(): Promise<number> {
  await new Promise(setImmediate);
  globalThis.gc?.();
  return process.memoryUsage().heapUsed / 1e6;
}

const emptyMb = await heapMb();
const timeOf = machineWith(ENTRIES);
const rows: Record<string, number> = { "MB of heap": (await heapMb()) - emptyMb };
rows["µs of a transfer"] = timeOf(transfer, 10_000);
for (const [name, scan] of Object.entries(SCANS)) rows[`µs of ${name}`] = timeOf(scan, 5);
rows["µs of a command that throws, at 0.5 MB"] = machineWith(FEW_ENTRIES)(fail, 3000);
rows["µs of a command that throws, at 50 MB"] = machineWith(MANY_ENTRIES)(fail, 3000);
console.log(JSON.stringify(rows));
