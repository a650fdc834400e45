// A store and a job queue over HTTP. Every running program has a full copy: `PORT=8001 node store-and-queue.mjs`.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { connect } from "@corosync/client";
import { replicatedMap } from "@corosync/replica";
import { showPage } from "./page.mjs";

const cluster = await connect();
// The data of this demonstration is lost when all programs end. To keep it, give each program a directory.
const map = await replicatedMap(cluster, "store and queue", { storage: false });

const answers = {
  "GET store": (path, _, limit) => map.read(path, limit),
  "PUT store": (path, value, limit) => map.set(path, value, limit),
  // Keys are listed in sorted order, so each job gets the next number, with a fixed length.
  "POST jobs": async (_, job, limit) =>
    map.set(`/jobs/${`${await map.increment("jobs", 1, limit)}`.padStart(16, "0")}`, job, limit),
  "DELETE jobs": async (_path, _body, limit) => {
    await map.sync(limit);
    // Take the oldest job. If another program took it first, try the next one.
    for (const [id, job] of map.entries("/jobs/"))
      if (await map.update({ expect: { [id]: job }, delete: [id] }, limit)) return job;
  },
};
createServer((request, response) => {
  const answer = answers[`${request.method} ${request.url.split("/")[1]}`];
  if (answer === undefined) return showPage(request, response, cluster, map);
  text(request)
    .then((body) => answer(request.url, body, { waitMs: 1000 }))
    .then((result) => response.end(JSON.stringify(result ?? null)))
    .catch((error) => response.writeHead(503).end(error.message));
}).listen(process.env.PORT, "127.0.0.1", () => console.log(`http://127.0.0.1:${process.env.PORT}/`));
