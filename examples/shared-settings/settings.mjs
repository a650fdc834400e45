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
  if (wins) entries.set(entry.key, entry);
}

/** Without the time of day, a change that a new member makes before it has the others' entries would lose to them. */
function nextVersion() {
  clock = Math.max(clock + 1, Date.now());
  return clock;
}

async function send(list) {
  const group = await joining;
  const bytes = Buffer.from(JSON.stringify(list));
  // If the group has ended, its iteration throws the reason.
  await group.multicast(bytes).catch((error) => console.error(`A message was not sent: ${error.message}`));
}

async function follow(group) {
  for await (const event of group) {
    if (event.type === "message") {
      JSON.parse(`${Buffer.from(event.data)}`).forEach(merge);
      const settings = [...entries.values()].map(({ key, value }) => `${key}=${value}`);
      console.log("settings:", ...settings.sort());
    } else {
      // After any change, some member may lack what this one has: it is new, was cut off, or its daemon was paused.
      await send([...entries.values()]);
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
