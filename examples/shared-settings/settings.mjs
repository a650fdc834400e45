// Settings that all members of a process group share. Run it on several nodes, and type lines such as "colour=red":
//
//   COROSYNC_SOCKET_DIR=… node examples/shared-settings/settings.mjs
//
// Every side of a partition accepts changes, and the copies are merged afterwards. If two sides have changed the same
// key, the later change by their clocks wins. The settings last for as long as at least one member runs.
import { createInterface } from "node:readline";
import { joinGroup } from "@corosync/cpg";

/** For each key, its latest entry: `{ key, value, version }`. */
const entries = new Map();
/** A hybrid logical clock: the highest version that this process has seen or used. */
let clock = 0;

/** The result depends neither on the order of the entries nor on how often each arrives, so all copies converge. */
function merge(entry) {
  clock = Math.max(clock, entry.version);
  const known = entries.get(entry.key) ?? { version: 0 };
  const wins = entry.version === known.version ? entry.value > known.value : entry.version > known.version;
  if (!wins) return;
  entries.set(entry.key, entry);
  const settings = [...entries.values()].map(({ key, value }) => `${key}=${value}`);
  console.log("settings:", ...settings.sort());
}

/** Without the time of day, a change that a new member makes before it has the others' entries would lose to them. */
function nextVersion() {
  clock = Math.max(clock + 1, Date.now());
  return clock;
}

/** Sends one message for each entry, because a change of the group can interrupt a message of about 1 MiB or more. */
async function send(list) {
  const group = await joining;
  const batch = list.map((entry) => Buffer.from(JSON.stringify(entry)));
  // If the group has ended, its iteration throws the reason.
  await group.multicastBatch(batch).catch((error) => console.error(`Sending failed: ${error.message}`));
}

async function follow(group) {
  for await (const event of group) {
    if (event.type === "message") {
      merge(JSON.parse(`${Buffer.from(event.data)}`));
    } else {
      // After any change, some member may lack what this one has: it is new, was cut off, or its daemon was paused.
      // Do not wait here: the others are sending too, and a member that does not read is disconnected in the end.
      void send([...entries.values()]);
    }
  }
}

let joining = joinGroup("settings");

createInterface({ input: process.stdin }).on("line", (line) => {
  const [, key, value] = /^(.+?)=(.*)$/.exec(line) ?? [];
  if (key === undefined) console.error("Type KEY=VALUE.");
  else void send([{ key, value, version: nextVersion() }]);
});

for (;;) {
  const group = await joining;
  // This error means that a long message was missed. Joining again makes all members send their entries.
  await follow(group).catch((error) => {
    if (error.code !== "CS_ERR_INTERRUPT") throw error;
  });
  joining = group.close().then(() => joinGroup("settings"));
}
