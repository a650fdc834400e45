/** The command `corosync-peers`. */
import { connectStream, serviceAddress } from "@corosync/ipc";
import { Argument, Command } from "commander";
import { parsePeers } from "./peer-list.ts";
import { PeersClient } from "./peers-client.ts";

const HELP = `
Commands:
  list         prints the voters and the other instances
  set NAME...  makes these instances the voters; new ones must run. When it ends, the others may be stopped
  recover      goes on without a lost majority, and without the writes that only it had. The voters that run stay

Each command prints the list. COROSYNC_SOCKET_DIR must name the option socketDirectory of a running instance.`;

async function main(): Promise<void> {
  const program = new Command("corosync-peers")
    .addArgument(new Argument("<command>").choices(["list", "set", "recover"]))
    .argument("[name...]", "as in the option peers, separated by spaces or commas")
    .option("--wait <ms>", "gives up after this time", "60000")
    .addHelpText("after", HELP)
    .parse();
  const [verb, ...args] = program.args;
  if (args.length > 0 !== (verb === "set")) program.error(`error: wrong number of arguments for '${verb}'`);
  const directory = process.env["COROSYNC_SOCKET_DIR"];
  if (!directory) throw new Error("set COROSYNC_SOCKET_DIR to the option socketDirectory of an instance");
  const signal = AbortSignal.timeout(Number(program.opts()["wait"]));
  const address = serviceAddress("peers", directory);
  const connection = await connectStream({ address, operation: "connect to peers" });
  const client = new PeersClient(connection, signal);
  const { self, voters, members, isOpen } = await client.ask({}, (state) => state.members.length > 0);
  if (verb === "set") {
    const names = parsePeers(args.join().split(",")).map(({ name }) => name);
    const absent = names.filter((name) => !voters.includes(name) && !members.includes(name));
    if (absent.length > 0) console.error(`corosync-peers: waiting for ${absent.join(", ")} to run`);
    await client.setVoters(names);
  } else if (verb === "recover") {
    if (isOpen) throw new Error("the cluster has its majority, so there is nothing to recover");
    if (voters.length === 0) throw new Error("this instance has no data; use one that has");
    await client.ask({ isForced: true }, (state) => state.isOpen);
    await client.setVoters(members.filter((name) => name === self || voters.includes(name)));
  }
  const now = await client.ask({}, (state) => state.members.length > 0);
  const role = (name: string) => (now.voters.includes(name) ? "voter" : "non-voter");
  for (const name of new Set([...now.voters, ...now.members].sort()))
    console.log(name, role(name), now.members.includes(name) ? "present" : "absent");
  await connection.close();
}

const TIMED_OUT = 'timed out waiting for a majority, or for the new voters. It may still happen; see "list"';
await main().catch(({ name, message }: Error) => {
  console.error(`corosync-peers: ${name === "TimeoutError" ? TIMED_OUT : message}`);
  process.exit(1);
});
