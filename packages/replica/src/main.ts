/** The command `corosync-map`. It joins a map as a learner, so it never creates one and holds no vote. */
import { once } from "node:events";
import { createInterface } from "node:readline";
import { inspect, parseArgs } from "node:util";
import { connect } from "@corosync/client";
import { type ReplicatedMap, replicatedMap } from "./api/replicated-map.ts";

const USAGE = `Usage: corosync-map [OPTIONS] MAP COMMAND

  list [PREFIX]    prints keys and values
  get KEY          prints a value; exits with 1 if there is none
  set KEY VALUE    sets a key to a string
  delete KEY       deletes a key; exits with 1 if it was not there
  watch [PREFIX]   prints changes until it is interrupted
  dump             writes all entries to standard output
  restore          sets the entries of a dump from standard input

  --json           set reads VALUE as JSON
  --ttl MS         set gives the key a time to live
  --wait MS        gives up after this time without an answer (default 5000)

COROSYNC_SOCKET_DIR names the directory with the daemon's sockets, if it is not the usual one.`;

const OPTIONS = {
  json: { type: "boolean" },
  ttl: { type: "string" },
  wait: { type: "string", default: "5000" },
  help: { type: "boolean", short: "h" },
} as const;

interface Command {
  /** The least and the most arguments. */
  readonly counts: readonly [number, number];
  /** @returns false for exit status 1 */
  run(
    map: ReplicatedMap<unknown>,
    args: string[],
    options: { json?: boolean; ttl?: string },
  ): Promise<unknown>;
}

const show = (value: unknown) =>
  inspect(value, {
    depth: null,
    breakLength: Infinity,
    compact: true,
    maxArrayLength: null,
    maxStringLength: null,
  });

async function print(line: string): Promise<void> {
  if (!process.stdout.write(`${line}\n`)) await once(process.stdout, "drain");
}

const COMMANDS: Readonly<Record<string, Command>> = {
  list: {
    counts: [0, 1],
    run: async (map, [prefix]) => {
      await map.sync();
      for (const [key, value] of [...map.entries(prefix)]) await print(`${key}\t${show(value)}`);
    },
  },
  get: {
    counts: [1, 1],
    run: async (map, [key]) => {
      const value = await map.read(key!);
      return value !== undefined && print(typeof value === "string" ? value : show(value));
    },
  },
  set: {
    counts: [2, 2],
    run: (map, [key, text], { json, ttl }) =>
      map.set(key!, json ? JSON.parse(text!) : text, { ttlMs: ttl === undefined ? null : Number(ttl) }),
  },
  delete: { counts: [1, 1], run: (map, [key]) => map.delete(key!) },
  watch: {
    counts: [0, 1],
    run: async (map, [prefix = ""]) => {
      for await (const change of map.changes({ prefix }))
        await print(`${change.type}\t${change.key}${change.type === "set" ? `\t${show(change.value)}` : ""}`);
    },
  },
  dump: {
    counts: [0, 0],
    run: async (map) => {
      for (const line of await map.dump()) await print(line);
    },
  },
  restore: { counts: [0, 0], run: (map) => map.restore(createInterface({ input: process.stdin })) },
};

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true });
  const [name = "", verb = "", ...args] = positionals;
  const command = Object.hasOwn(COMMANDS, verb) ? COMMANDS[verb] : undefined;
  if (
    values.help ||
    command === undefined ||
    args.length < command.counts[0] ||
    args.length > command.counts[1]
  ) {
    (values.help ? console.log : console.error)(USAGE);
    return values.help ? 0 : 2;
  }
  await using cluster = await connect();
  const map = await replicatedMap(cluster, name, { learner: true, waitMs: Number(values.wait) });
  return (await command.run(map, args, values)) === false ? 1 : 0;
}

// A reader such as `head` may end first.
process.stdout.on("error", (error: NodeJS.ErrnoException) => process.exit(error.code === "EPIPE" ? 0 : 2));
process.exitCode = await main().catch((error: Error) => {
  console.error(`corosync-map: ${error.message}`);
  return 2;
});
