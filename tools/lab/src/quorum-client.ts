import { createInterface } from "node:readline";
import { type Cluster, connect, type QuorumDevice } from "@corosync/client";
import { deviceView, voteView } from "./vote-view.ts";

// A quorum and votequorum client for the lab. It reads one command per line and answers with a line of JSON:
// `view` | `devices` | `mark MEMBERS` | `expected N` | `votes NODE N` | `register NAME` | `masterWins` | `cancel` |
// `order`. The first argument names the group for marks, the second the group whose events `order` reports.

/** A device that is silent for longer than `quorum.device.timeout` has no vote. */
const POLL_INTERVAL_MS = 500;

/** Tracks the ring on behalf of the device, so that each poll names the present one. */
let device: QuorumDevice | null = null;
const order: string[] = [];

const cluster = await connect();
const marks = await cluster.cpg.join(process.argv[2]!);
const marked = marks[Symbol.asyncIterator]();
await followOrder(cluster);
console.log(JSON.stringify("ready"));
for await (const line of createInterface({ input: process.stdin })) {
  const [command = "", ...args] = line.split(" ");
  console.log(JSON.stringify(await answer(command, args)));
}
await cluster.close();

async function answer(command: string, args: readonly string[]): Promise<unknown> {
  const numbers = args.map(Number);
  try {
    if (command === "view") return await voteView(cluster);
    if (command === "devices") return await deviceView(cluster);
    if (command === "order") return order.splice(0);
    if (command === "mark") await mark(numbers[0]!);
    else if (command === "expected") await cluster.votequorum.setExpectedVotes(numbers[0]!);
    else if (command === "votes") await cluster.votequorum.setVotes(numbers[0]!, numbers[1]!);
    else if (command === "register") await useDevice(args[0]!);
    else if (command === "cancel") await cluster.cmap.set("quorum.cancel_wait_for_all", "u8", 1);
    else if (command === "masterWins") await device!.allowMasterWins(true);
    else throw new Error(`unknown command ${command}`);
    return "done";
  } catch (error) {
    return String(error);
  }
}

/** Multicasts a mark and waits for one from each member. */
async function mark(members: number): Promise<void> {
  await marks.multicast(new Uint8Array(4));
  for (let taken = 0; taken < members;) {
    const { value, done } = await marked.next();
    if (done === true) throw new Error("the group of marks has ended");
    if (value.type === "message") taken++;
  }
}

/** Registers a device that polls at once whenever the ring changes, and regularly. */
async function useDevice(name: string): Promise<void> {
  const registered = await cluster.votequorum.registerDevice(name);
  device = registered;
  const poll = () => registered.poll(true).catch((error: unknown) => order.push(`poll: ${String(error)}`));
  registered.events.on("members", poll);
  registered.events.on("error", (error) => order.push(`device: ${error}`));
  setInterval(poll, POLL_INTERVAL_MS);
}

/** Records the events of a group, quorum and votequorum in the order in which `membership` delivers them. */
async function followOrder(of: Cluster): Promise<void> {
  const group = await of.cpg.join(process.argv[3]!);
  const membership = await of.membership({ groups: [group] });
  void (async () => {
    for await (const event of membership)
      order.push("event" in event ? `${event.type} ${event.event.type}` : event.type);
  })();
}
