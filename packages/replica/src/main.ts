/** The command `corosync-map`. It joins a map as a learner, so it never creates a store and holds no vote. */

import { once } from "node:events";
import { createReadStream } from "node:fs";
import { inspect } from "node:util";
import { connect } from "@corosync/client";
import { escapeControls } from "@corosync/support";
import { checkStandardOutput, disableDebugSignal } from "@corosync/support/system";
import { Argument, Command } from "commander";
import { CheckedDump } from "./api/checked-dump.ts";
import type { Namespace } from "./api/namespace.ts";
import { type ReplicatedMap, replicatedMap } from "./api/replicated-map.ts";
import { inMib } from "./store/store-limits.ts";

disableDebugSignal();

const HELP = `
Commands:
  list [PREFIX]    prints keys and values
  get KEY          prints a value; exits with status 1 if the key does not exist
  set KEY VALUE    sets a key to a string
  delete KEY       deletes a key; exits with status 1 if the key did not exist
  watch [PREFIX]   prints changes until the command is interrupted
  dump             writes all entries to standard output
  restore [FILE]   checks a dump from FILE or standard input, and then sets its entries that have not expired
  drop             deletes the map and all its entries
  limit [MIB]      prints how full the map's store is, or changes the store's size limit for the whole cluster

Only set and restore create a map.
Set COROSYNC_SOCKET_DIR if the daemon's sockets are not in the default directory.`;

interface MapCommand {
  /** The least and the most arguments. */
  readonly counts: readonly [number, number];
  /** @returns false for exit status 1 */
  run(
    map: ReplicatedMap<unknown>,
    args: string[],
    options: { json?: boolean; ttl?: string; dump: CheckedDump | null },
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

/** Prints one line, whose only control characters are the tabs between its fields. */
function printFields(...fields: string[]): Promise<void> {
  return print(fields.map((field) => escapeControls(field)).join("\t"));
}

const COMMANDS: Readonly<Record<string, MapCommand>> = {
  list: {
    counts: [0, 1],
    run: async (map, [prefix]) => {
      await map.sync();
      for (const [key, value] of map.entries(prefix)) await printFields(key, show(value));
    },
  },
  get: {
    counts: [1, 1],
    run: async (map, [key]) => {
      const value = await map.read(key!);
      if (typeof value !== "string") return value !== undefined && printFields(show(value));
      // A script needs the exact value.
      return print(process.stdout.isTTY ? escapeControls(value, "\n\t") : value);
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
        await printFields(change.type, change.key, ...(change.type === "set" ? [show(change.value)] : []));
    },
  },
  dump: {
    counts: [0, 0],
    run: async (map) => {
      for await (const line of map.dump()) await print(line);
    },
  },
  restore: { counts: [0, 1], run: (map, _, { dump }) => dump!.writeTo(map.replicated as Namespace) },
  drop: { counts: [0, 0], run: (map) => map.drop() },
  limit: {
    counts: [0, 1],
    run: async ({ replicated }, [text]) => {
      if (text === undefined)
        return await print(`${inMib(replicated.usage.bytes)} of ${inMib(replicated.usage.limitBytes)}`);
      if (!/^[1-9]\d*$/.test(text))
        throw new TypeError(`the limit must be a whole number of MiB, but is "${text}"`);
      await replicated.setLimit(Number(text) * 2 ** 20);
    },
  },
};

async function main(): Promise<number> {
  const program = new Command("corosync-map")
    .configureOutput({ outputError: (text, write) => write(escapeControls(text, "\n")) })
    .argument("<map>")
    .addArgument(new Argument("<command>").choices(Object.keys(COMMANDS)))
    .argument("[argument...]")
    .option("--json", "with set: parses VALUE as JSON")
    .option("--ttl <ms>", "with set: the key's time to live, in milliseconds")
    .option("--edited", "with restore: accepts a dump whose entries you have changed", false)
    .option("--store <name>", "the name of the store that contains the map", "default")
    .option("--recover", "continues with the newest copy if the majority is lost", false)
    .option("--wait <ms>", "how long to wait for an answer, in milliseconds", "5000")
    .addHelpText("after", HELP)
    .showHelpAfterError()
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
    .parse();
  const [name = "", verb = "", ...args] = program.args;
  const values = program.opts<{
    json?: boolean;
    ttl?: string;
    edited: boolean;
    store: string;
    recover: boolean;
    wait: string;
  }>();
  const command = COMMANDS[verb]!;
  if (args.length < command.counts[0] || args.length > command.counts[1])
    program.error(`error: wrong number of arguments for '${verb}'`);
  // An empty variable in a script would otherwise mean 0, and the key would expire at once.
  if (values.ttl?.trim() === "") program.error("error: --ttl needs a number of milliseconds");
  // The dump is checked first, so that a damaged one does not even create the map.
  await using dump =
    verb === "restore"
      ? await CheckedDump.read(args[0] === undefined ? process.stdin : createReadStream(args[0]), values)
      : null;
  // This program does not compute, so its own connection can serve the store.
  await using cluster = Object.assign(await connect(), { connectOptions: null });
  const map = await replicatedMap(cluster, name, {
    learner: true,
    create: verb === "set" || verb === "restore",
    store: values.store,
    recover: values.recover,
    waitMs: Number(values.wait),
  });
  return (await command.run(map, args, { ...values, dump })) === false ? 1 : 0;
}

// A reader such as `head` may end first.
checkStandardOutput({ failedExitCode: () => 2, onClosedPipe: () => process.exit(0) });
process.exitCode = await main().catch((error: Error) => {
  console.error(`corosync-map: ${escapeControls(error.message)}`);
  return 2;
});
