// Settings that every member of a process group has in memory, and serves over HTTP.
import { createHash } from "node:crypto";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { connect } from "@corosync/client";

// The state. To replicate another, change this part and the HTTP server.

type Entry = { key: string; value: string; version: number };
const entries = new Map<string, Entry>();
/** A comparison blocks all members at once. If it outlasted SAM's interval, SAM would erase every copy. */
const ENTRIES_MAX = 100_000;
/** The highest version that this process has seen or used. */
let clock = 0;

/** The result must depend neither on the order of the entries nor on how often each arrives. Here the latest wins. */
function merge(entry: Entry): void {
  if (!Number.isSafeInteger(entry.version)) throw new Error("the entry has no valid version");
  clock = Math.max(clock, entry.version);
  const known = entries.get(entry.key);
  const isTie = entry.version === known?.version;
  if (!known || (isTie ? entry.value > known.value : entry.version > known.version))
    entries.set(entry.key, entry);
}

/** Without the time of day, a change that a new member makes before it has the others' entries would lose to them. */
function nextVersion(): number {
  clock = Math.max(clock + 1, Date.now());
  return clock;
}

// The replication.

type Message = { type: "entry"; entry: Entry } | { type: "digest"; digest: string } | { type: "compare" };

// With `reconnect`, this process and its copy outlive a restart of the daemon.
const cluster = await connect({ reconnect: true });
// All members must begin a comparison at the same events, and only a new member would get the initial configuration.
const group = await cluster.cpg.join("shared-state", { initialConfiguration: false });
const send = (messages: Message[]) =>
  group.multicastBatch(messages.map((message) => Buffer.from(JSON.stringify(message))));

/** Does not wait, because a member must keep reading. The next comparison makes up for a failure. */
function sendInBackground(messages: Message[]): void {
  send(messages).catch((error) => console.error(`Sending failed: ${error.message}`));
}

/** The digests of the current comparison. The first member to report one sends that copy, if there are several. */
const digests = new Set<string>();
let isSender = false;
/** This member's entries at the start of the comparison, until it has sent them. All members get the later ones. */
let unsent: Entry[] = [];

/** All members get here after the same messages, so equal copies have equal digests even while others write. */
function compare(): void {
  digests.clear();
  isSender = false;
  unsent = [...entries.values()];
  const lines = unsent.map((entry) => JSON.stringify(entry)).sort();
  sendInBackground([{ type: "digest", digest: createHash("sha256").update(lines.join()).digest("hex") }]);
}

function takeDigest(digest: string, isOwn: boolean): void {
  if (isOwn && !digests.has(digest)) isSender = true;
  digests.add(digest);
  if (!isSender || digests.size === 1 || unsent.length === 0) return;
  console.log(`sending ${unsent.length} entries`);
  sendInBackground(unsent.splice(0).map((entry) => ({ type: "entry", entry })));
}

// The HTTP server.

const port = Number(process.env["PORT"] ?? 8080);
createServer(async (request, response) => {
  try {
    if (request.method === "POST") {
      const changes = [...new URLSearchParams(await text(request))];
      const added = changes.filter(([key]) => !entries.has(key)).length;
      if (added > 0 && entries.size + added > ENTRIES_MAX) throw new Error(`at most ${ENTRIES_MAX} keys fit`);
      await send(
        changes.map(([key, value]) => ({ type: "entry", entry: { key, value, version: nextVersion() } })),
      );
      // Only "Accepted": the change is lost if this node fails before another has it.
      response.writeHead(202).end();
    } else {
      const lines = [...entries.values()].map(({ key, value }) => `${key}=${value}\n`);
      response.setHeader("content-type", "text/plain; charset=utf-8").end(lines.sort().join(""));
    }
  } catch (error) {
    response.writeHead(503).end(`${error}\n`);
  }
}).listen(port, "127.0.0.1", () => console.log(`try: curl -d colour=red http://127.0.0.1:${port}`));

// When nodes merge, some members can miss a message from a C daemon without being told.
setInterval(() => sendInBackground([{ type: "compare" }]), 300_000);

for await (const event of group) {
  if (event.type === "message") {
    try {
      const message: Message = JSON.parse(`${Buffer.from(event.data)}`);
      if (message.type === "entry") merge(message.entry);
      else if (message.type === "compare") compare();
      else takeDigest(message.digest, event.nodeId === group.nodeId && event.pid === group.pid);
    } catch (error) {
      // Every member gets the same message, so a crash here would erase every copy.
      console.error(`Ignored a message from node ${event.nodeId}: ${error}`);
    }
  } else if (event.type === "missed") {
    console.error(`Missed a message from node ${event.nodeId}; comparing the copies again.`);
    sendInBackground([{ type: "compare" }]);
  } else if (event.type === "membership" || event.type === "configuration") {
    // Some member may now lack entries: it is new, was cut off or paused, or its sender has died.
    compare();
  }
}
