// The browser's view of the store and the job queue: page.html, followed by each change as a server-sent event.
import { once } from "node:events";
import { readFile } from "node:fs/promises";

const PAGE = new URL("page.html", import.meta.url);
/** How often to check whether the map is writable. */
const POLL_MS = 250;

export async function showPage({ url }, response, cluster, map) {
  if (url === "/live") streamChanges(response, cluster, map);
  else if (url === "/") {
    response.setHeader("content-type", "text/html; charset=utf-8");
    response.end(await readFile(PAGE));
  } else response.writeHead(404).end();
}

function streamChanges(response, cluster, map) {
  const closed = new AbortController();
  const { signal } = closed;
  const send = async (update) => {
    // Wait for a slow browser, so that no data piles up here.
    if (!response.write(`data: ${JSON.stringify(update)}\n\n`)) await once(response, "drain", { signal });
  };
  const sendMap = async () => {
    await send({ nodeId: await cluster.cpg.localNodeId(signal) });
    // Subscribe before sending the entries, so that no change is missed. Duplicates do no harm.
    const changes = map.changes({ signal });
    for (const [key, value] of map) await send({ key, value });
    for await (const { key, value } of changes) await send({ key, value });
  };
  let last = "";
  const poll = () => {
    const { writable, readOnlyReason } = map.replicated;
    const state = { writable, readOnlyReason };
    if (JSON.stringify(state) === last) return;
    last = JSON.stringify(state);
    response.write(`data: ${last}\n\n`);
  };
  response.setHeader("content-type", "text/event-stream");
  const timer = setInterval(poll, POLL_MS);
  response.on("close", () => {
    clearInterval(timer);
    closed.abort();
  });
  poll();
  // The browser reconnects by itself.
  sendMap().catch(() => response.destroy());
}
