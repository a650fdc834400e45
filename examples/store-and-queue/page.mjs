// The browser's view of the store and the job queue: page.html, followed by each change as a server-sent event.
import { once } from "node:events";
import { readFile } from "node:fs/promises";

const PAGE = new URL("page.html", import.meta.url);
/** How often to check whether the map is writable. */
const LOOK_MS = 250;

export async function showPage({ url }, response, cluster, map) {
  if (url === "/live") tellChanges(response, cluster, map);
  else if (url === "/") {
    response.setHeader("content-type", "text/html; charset=utf-8");
    response.end(await readFile(PAGE));
  } else response.writeHead(404).end();
}

function tellChanges(response, cluster, map) {
  const closed = new AbortController();
  const { signal } = closed;
  const tell = async (news) => {
    // Wait for a slow browser, so that no data piles up here.
    if (!response.write(`data: ${JSON.stringify(news)}\n\n`)) await once(response, "drain", { signal });
  };
  const tellMap = async () => {
    await tell({ nodeId: await cluster.cpg.localNodeId(signal) });
    // Subscribe before sending the entries, so that no change is missed. Duplicates do no harm.
    const changes = map.changes({ signal });
    for (const [key, value] of map) await tell({ key, value });
    for await (const { key, value } of changes) await tell({ key, value });
  };
  let last = "";
  const look = () => {
    const { writable, readOnlyReason } = map.replicated;
    const state = { writable, readOnlyReason };
    if (JSON.stringify(state) === last) return;
    last = JSON.stringify(state);
    response.write(`data: ${last}\n\n`);
  };
  response.setHeader("content-type", "text/event-stream");
  const timer = setInterval(look, LOOK_MS);
  response.on("close", () => {
    clearInterval(timer);
    closed.abort();
  });
  look();
  // The browser reconnects by itself.
  tellMap().catch(() => response.destroy());
}
