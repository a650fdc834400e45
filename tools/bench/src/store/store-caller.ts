/**
 * store-caller etcd | CHECKOUT OPTIONS
 *
 * Opens the etcd of this host, or our packages from a checkout, with the options of `openOperations` in JSON. It prints
 * "ready", and answers each line of its input, a command and its arguments in JSON, with "done" and a number.
 */
import { createInterface } from "node:readline";
import { EtcdStore } from "./etcd-store.ts";
import { rateOf, setUp, tearDown } from "./operations.ts";
import { openOperations } from "./own-operations.ts";
import { fill, probeCommands, readFilled } from "./write-load.ts";

const [source = "", options = ""] = process.argv.slice(2);
const store = source === "etcd" ? new EtcdStore() : await openOperations(source, JSON.parse(options));

const COMMANDS = {
  setUp: (row: string) => setUp(store, row).then(() => 0),
  rate: (row: string, seconds: number) => rateOf(store, row, seconds),
  tearDown: (row: string) => tearDown(store, row).then(() => 0),
  fill: (count: number, bytes: number) => fill(store, count, bytes),
  readFilled: (count: number) => readFilled(store, count),
  deleteTwoThirds: () => store.clear({ prefix: "old" }).then(() => 0),
  ...probeCommands(store),
};
export type CallerCommands = typeof COMMANDS;

console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...args]: [keyof CallerCommands, ...never[]] = JSON.parse(line);
  const command: (...args: never[]) => Promise<number> = COMMANDS[name];
  console.log(`done ${await command(...args)}`);
}
