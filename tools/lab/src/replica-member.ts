/**
 * replica-member NAME [STORAGE]
 *
 * Appends "NAME 1", "NAME 2" and so on to a shared list: one at a time, or many at once if STORAGE names a directory.
 * It prints "added …" for each acknowledged item. The input line "stop" ends the writing, "write" starts it again,
 * and "show" prints "list" followed by all items as JSON.
 */
import { createInterface } from "node:readline";
import { connect } from "@corosync/client";
import { replicatedMap } from "@corosync/replica";

const WRITERS = 16;

const [name = "", storage] = process.argv.slice(2);
const cluster = await connect({ reconnect: { initialMs: 50, maxMs: 300 } });
// Each item is a counter, so one that is applied twice shows.
const list = await replicatedMap<number>(cluster, "list", { storage: storage ?? false });
// This makes the store large enough to travel over TCP.
if (storage === undefined)
  await (await replicatedMap(cluster, "padding")).compareAndSet("key", undefined, " ".repeat(2_000_000));
console.log("ready");
let adds = true;
createInterface({ input: process.stdin }).on("line", (line) => {
  if (line === "stop") adds = false;
  else if (line === "write") void writeUntilStopped();
  else console.log(`list ${JSON.stringify(items())}`);
});
let count = 0;
/** The items in the order of their writes, each as often as it was applied. */
function items(): string[] {
  const entries = [...list.keys()].map((key) => ({ key, ...list.getEntry(key)! }));
  entries.sort((a, b) => a.revision - b.revision);
  return entries.flatMap(({ key, value }) => Array<string>(value).fill(key));
}
async function write(): Promise<void> {
  while (adds) {
    const item = `${name} ${++count}`;
    // An item whose proposal failed may or may not be in the list, so it is not reported.
    const added = await list.increment(item).then(
      () => true,
      () => false,
    );
    if (added) console.log(`added ${item}`);
  }
}
async function writeUntilStopped(): Promise<void> {
  adds = true;
  await Promise.all(Array.from({ length: storage === undefined ? 1 : WRITERS }, write));
  console.log("stopped");
}
await writeUntilStopped();
