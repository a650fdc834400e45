/** The command `corosync-peers`. */

import { connectStream, serviceAddress } from "@corosync/ipc";
import { START_THE_DAEMON } from "@corosync/ipc/internal";
import { escapeControls } from "@corosync/support";
import { checkStandardOutput, disableDebugSignal } from "@corosync/support/system";
import { Argument, Command } from "commander";
import { parsePeers } from "./peer-list.ts";
import { awaitedPeers } from "./peer-messages.ts";
import { listLines, PeersClient } from "./peers-client.ts";

disableDebugSignal();
// A reader such as `head` may end first.
checkStandardOutput({ onClosedPipe: () => undefined });

const HELP = `
Commands:
  list         prints the voters, the other instances, and any pending change of the voters
  set NAME...  makes the named instances the voters. A majority of the voters and all new voters must be running.
               After the command has succeeded, the instances that were not named may be stopped
  init         creates an empty cluster from the running instances. Use this command only once,
               and only if no absent instance has data
  recover      continues after a majority of the voters is lost. Writes that only the lost voters had are discarded.
               The voters that are still running remain voters

An instance counts as running once "list" shows it as present, so check the list before "init" or "recover".
Every command prints the list of instances when it has finished.
Set COROSYNC_SOCKET_DIR to the directory that a running instance was given in its socketDirectory option.`;

async function main(): Promise<void> {
  const program = new Command("corosync-peers")
    .configureOutput({ outputError: (text, write) => write(escapeControls(text, "\n")) })
    .addArgument(new Argument("<command>").choices(["list", "set", "init", "recover"]))
    .argument("[name...]", "instance names, spelled as in the peers option and separated by spaces or commas")
    .option("--wait <ms>", "the timeout, in milliseconds", "60000")
    .addHelpText("after", HELP)
    .parse();
  const [verb, ...args] = program.args;
  const isCountRight = verb === "set" ? args.length > 0 : args.length === 0;
  if (!isCountRight) program.error(`error: wrong number of arguments for '${verb}'`);
  const directory = process.env["COROSYNC_SOCKET_DIR"];
  if (!directory)
    throw new Error(
      "set COROSYNC_SOCKET_DIR to the directory that an instance was given in its socketDirectory option",
    );
  const signal = AbortSignal.timeout(Number(program.opts()["wait"]));
  const address = serviceAddress("peers", directory);
  const connection = await connectStream({
    address,
    operation: "connect to peers",
    startAdvice: START_THE_DAEMON,
  });
  const client = new PeersClient(connection, signal);
  if (verb === "set") {
    const entries = args.flatMap((argument) => argument.split(","));
    const names = parsePeers(entries).map(({ name }) => name);
    const absent = awaitedPeers(names, await client.state());
    if (absent.length > 0)
      console.error(`corosync-peers: waiting for ${escapeControls(absent.join(", "))} to run`);
    await client.setVoters(names);
  } else if (verb === "init") {
    await client.found();
  } else if (verb === "recover") {
    await client.recover();
  }
  for (const line of listLines(await client.state())) console.log(escapeControls(line));
  await connection.close();
}

const TIMED_OUT =
  'timed out waiting for a majority, or for the new voters. If "list" shows the change as requested, the change may still take effect. To cancel the change, run "set" with the current voters';
await main().catch(({ name, message }: Error) => {
  console.error(`corosync-peers: ${name === "TimeoutError" ? TIMED_OUT : escapeControls(message)}`);
  process.exit(1);
});
