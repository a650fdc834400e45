/** The command `corosync-peers`. */

import { connectStream, serviceAddress } from "@corosync/ipc";
import { START_THE_DAEMON } from "@corosync/ipc/internal";
import { disableDebugSignal } from "@corosync/support/system";
import { Argument, Command } from "commander";
import { parsePeers } from "./peer-list.ts";
import { awaitedPeers } from "./peer-messages.ts";
import { listLines, PeersClient } from "./peers-client.ts";

disableDebugSignal();

const HELP = `
Commands:
  list         prints the voters, the other instances, and a change that is requested but not yet made
  set NAME...  makes these instances the voters; a majority and all new ones must run. When it succeeds, the others may be stopped
  init         creates an empty cluster from the running instances. Use it once, and only if no absent instance has data
  recover      continues after the majority is lost, without the writes that only it had. The running voters remain

Each command prints the list. COROSYNC_SOCKET_DIR must name the option socketDirectory of a running instance.`;

async function main(): Promise<void> {
  const program = new Command("corosync-peers")
    .addArgument(new Argument("<command>").choices(["list", "set", "init", "recover"]))
    .argument("[name...]", "as in the option peers, separated by spaces or commas")
    .option("--wait <ms>", "gives up after this time", "60000")
    .addHelpText("after", HELP)
    .parse();
  const [verb, ...args] = program.args;
  const isCountRight = verb === "set" ? args.length > 0 : args.length === 0;
  if (!isCountRight) program.error(`error: wrong number of arguments for '${verb}'`);
  const directory = process.env["COROSYNC_SOCKET_DIR"];
  if (!directory) throw new Error("set COROSYNC_SOCKET_DIR to the option socketDirectory of an instance");
  const signal = AbortSignal.timeout(Number(program.opts()["wait"]));
  const address = serviceAddress("peers", directory);
  const connection = await connectStream({
    address,
    operation: "connect to peers",
    startAdvice: START_THE_DAEMON,
  });
  const client = new PeersClient(connection, signal);
  const look = () => client.ask({}, (state) => state.members.length > 0);
  const before = await look();
  const { self, voters, members, isOpen } = before;
  if (verb === "set") {
    const entries = args.flatMap((argument) => argument.split(","));
    const names = parsePeers(entries).map(({ name }) => name);
    const absent = awaitedPeers(names, before);
    if (absent.length > 0) console.error(`corosync-peers: waiting for ${absent.join(", ")} to run`);
    await client.setVoters(names);
  } else if (verb === "init") {
    await client.found(members);
  } else if (verb === "recover") {
    if (isOpen) throw new Error("the cluster has its majority, so there is nothing to recover");
    if (voters.length === 0) throw new Error("this instance has no data; use one that has");
    await client
      .ask({ isForced: true }, (state) => state.isOpen)
      .catch((cause: Error) => {
        throw cause.name === "TimeoutError" ? new Error(NOT_RECOVERED, { cause }) : cause;
      });
    await client.setVoters(members.filter((name) => name === self || voters.includes(name)));
  }
  const after = await look();
  console.log(listLines(after).join("\n"));
  await connection.close();
}

const NOT_RECOVERED =
  "timed out before the store had recovered, so the request is withdrawn. The instance's warnings say what the store waits for. If an instance has the store of another cluster, stop it, and repeat this command";
const TIMED_OUT =
  'timed out waiting for a majority, or for the new voters. If "list" shows the change as requested, it may still happen; to withdraw it, "set" the present voters';
await main().catch(({ name, message }: Error) => {
  console.error(`corosync-peers: ${name === "TimeoutError" ? TIMED_OUT : message}`);
  process.exit(1);
});
