// One instance of a chat with logins, a rate limit and a nightly job. README.md lists the environment variables.
import { randomBytes, scrypt, timingSafeEqual } from "node:crypto";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { sessionStore } from "@corosync/adapters/express-session";
import { rateLimiter } from "@corosync/adapters/rate-limiter-flexible";
import { socketIoAdapter } from "@corosync/adapters/socket.io";
import { openCluster } from "@corosync/embedded";
import { leader } from "@corosync/lock";
import { ChangesLostError, replicatedMap } from "@corosync/replica";
import { Registry } from "@prometheus-io/client";
import { Cron } from "croner";
import express from "express";
import session from "express-session";
import { Server } from "socket.io";

const { SELF, PEERS, CLUSTER_SECRET, COOKIE_SECRET, STATE_DIRECTORY, STORE_MIB = "256" } = process.env;
const { PORT = "8080", ADDRESS = "0.0.0.0", NIGHTLY = "0 3 * * *" } = process.env;
const DAY_MS = 24 * 3600 * 1000;
/** Without a majority a request fails after this time, instead of waiting for one. */
const WAIT = { waitMs: 3000 };

const cluster = await openCluster({
  self: SELF,
  peers: PEERS?.split(","),
  secret: CLUSTER_SECRET?.split(","), // "new,old" while it is changed
  stateDirectory: STATE_DIRECTORY,
  socketDirectory: process.env.COROSYNC_SOCKET_DIR, // for corosync-peers and corosync-map
  maxStoreBytes: STORE_MIB * 2 ** 20, // of a new store; each volume needs a little more than twice that
});

// The probes are answered from the start, because opening the maps waits for a majority of the instances.
const app = express();
const server = createServer(app).listen(Number(PORT), ADDRESS);
const registry = new Registry();
cluster.registerMetrics(registry);
let serving = false;
app.get("/metrics", async (_request, response) => {
  response.type(registry.contentType).send(await registry.metrics());
});
app.get("/live", async (_request, response) => {
  const health = await cluster.health();
  response.status(health.live ? 200 : 503).json(health);
});
app.get("/ready", async (_request, response) => {
  const health = await cluster.health();
  response.status(health.ready && serving ? 200 : 503).json(health);
});
app.use((_request, response, next) => (serving ? next() : response.sendStatus(503)));

const stopping = new AbortController();
for (const signal of ["SIGTERM", "SIGINT"]) {
  process.once(signal, async () => {
    serving = false;
    stopping.abort();
    server.close();
    await cluster.close();
    process.exit(0);
  });
}
// Kubernetes restarts an instance whose /live fails. Other supervisors restart only one that exits.
setInterval(async () => {
  const { live, reasons } = await cluster.health();
  if (!live && !stopping.signal.aborted) throw new Error(reasons.join("; "));
}, 10_000);

const [accounts, messages, jobs, store, adapter, loginLimit] = await Promise.all([
  replicatedMap(cluster, "accounts"),
  replicatedMap(cluster, "messages"),
  replicatedMap(cluster, "jobs"),
  sessionStore(cluster),
  socketIoAdapter(cluster),
  rateLimiter(cluster, { keyPrefix: "logins", points: 10, duration: 60 }),
]).catch((error) => {
  // A signal has ended the wait for a majority, and its handler is about to exit.
  if (stopping.signal.aborted) return new Promise(() => undefined);
  throw error;
});

/** A limiter rejects with an Error when it fails, and with its result when the limit is reached. */
const allows = (limiter, key) =>
  limiter.consume(key).then(
    () => true,
    (reason) => (reason instanceof Error ? Promise.reject(reason) : false),
  );
const isText = (value, maxLength) => typeof value === "string" && value !== "" && value.length <= maxLength;

// Logins. The first login with a name creates its account.
const sessions = session({
  store,
  secret: COOKIE_SECRET,
  resave: false,
  saveUninitialized: false,
  cookie: { maxAge: 7 * DAY_MS, sameSite: "strict" },
});
const hashOf = (password, salt) => promisify(scrypt)(password, salt, 32);

async function authenticate(name, password) {
  const salt = randomBytes(16);
  if ((await accounts.read(name, WAIT)) === undefined)
    await accounts.compareAndSet(name, undefined, { salt, hash: await hashOf(password, salt) }, WAIT);
  const account = accounts.get(name);
  return timingSafeEqual(account.hash, await hashOf(password, account.salt));
}

app.use(express.static(fileURLToPath(new URL("public", import.meta.url))));
app.post("/login", express.json(), sessions, async (request, response) => {
  const { name, password } = request.body ?? {};
  const refuse = (status, text) => response.status(status).type("text").send(text);
  if (!isText(name, 30) || !isText(password, 200)) return refuse(400, "Enter a name and a password.");
  if (!(await allows(loginLimit, name))) return refuse(429, "Too many attempts. Wait a minute.");
  if (!(await authenticate(name, password))) return refuse(403, "The password is wrong.");
  await promisify(request.session.regenerate).call(request.session);
  request.session.name = name;
  await promisify(request.session.save).call(request.session);
  response.sendStatus(204);
});
app.post("/logout", sessions, async (request, response) => {
  const { id } = request.session;
  await promisify(request.session.destroy).call(request.session);
  io.in(id).disconnectSockets();
  response.sendStatus(204);
});

// Messages. WebSockets alone need no sticky load balancer.
const io = new Server(server, { adapter, transports: ["websocket"] });
io.engine.use(sessions);
// The request's session is from the time when the WebSocket was opened, and the user may have logged out since.
io.use((socket, next) =>
  store.get(socket.request.session.id, (error, current) => {
    // If the store is unavailable, the browser connects again instead of showing the login form.
    if (error) socket.conn.close();
    else {
      // A page that reconnects says whose it is, because someone else may have logged in from another tab.
      const { name = current?.name } = socket.handshake.auth;
      next(name && name === current?.name ? undefined : new Error("not logged in"));
    }
  }),
);

/** Besides the messages, their map has the keys "newest" and "recent:NAME", which `append` changes together with them. */
const isMessage = (key) => /^(user|job):/.test(key);
const allMessages = () => [...messages.entries()].filter(([key]) => isMessage(key)).map(([, value]) => value);

/**
 * Stores a message, or returns false if its sender has stored `limit` messages in the last 10 s. The sender chooses the
 * id, and one update both stores and counts the message. So a message that is sent again after a failure is stored once
 * and counted once, which a separate rate limiter could not ensure.
 */
async function append(id, name, text, limit, signal) {
  for (;;) {
    await messages.sync({ signal });
    const newest = messages.get("newest");
    const now = messages.replicated.timeMs;
    const recent = (messages.get(`recent:${name}`) ?? []).filter((sent) => sent > now - 10_000);
    if (messages.has(id)) return true;
    if (recent.length >= limit) return false;
    // Times increase in the stored order, even if the instances' clocks differ. Unlike revisions, they survive a restore.
    const previous = newest ?? 0;
    const time = Math.max(Date.now(), previous + 1);
    const message = { id, name, text, time, previous };
    const set = { [id]: message, newest: time, [`recent:${name}`]: [...recent, now] };
    // The update is refused if another message has been stored since "newest" was read.
    if (await messages.update({ expect: { newest }, set }, { signal })) return true;
  }
}

/** Appends one message at a time. Otherwise the updates of a burst would keep invalidating each other. */
let posting = Promise.resolve();
function post(id, name, text, limit = Infinity) {
  const signal = AbortSignal.timeout(5000); // includes the time in the queue
  const result = posting.then(() => append(id, name, text, limit, signal));
  posting = result.catch(() => undefined);
  return result;
}

/** An instance that is cut off for a moment would miss a broadcast, but it catches up on the changes of the map. */
async function showMessages() {
  for (;;) {
    try {
      for await (const change of messages.changes())
        if (change.type === "set" && isMessage(change.key)) io.local.emit("message", change.value);
    } catch (error) {
      if (!(error instanceof ChangesLostError)) throw error;
      // This instance was away for too long. Its clients connect again, and ask for the history.
      for (const socket of io.sockets.sockets.values()) socket.conn.close();
    }
  }
}
showMessages().catch((error) => {
  if (!stopping.signal.aborted) throw error;
});

io.on("connection", (socket) => {
  const { id: sessionId, name } = socket.request.session;
  socket.data.name = name;
  socket.join(sessionId);
  /** Registers a request. Its answer is `{ result }`, or `{ error }` if the client should try again. */
  const answer = (event, handler) =>
    socket.on(event, (request, reply) => {
      if (typeof reply !== "function") return;
      handler(request).then(
        (result) => reply({ result }),
        (error) => reply({ error: error.message }),
      );
    });
  answer("history", async () => {
    await messages.sync(WAIT);
    const all = allMessages().sort((a, b) => a.time - b.time);
    return { name, instance: SELF, messages: all.slice(-100) };
  });
  answer("online", async () => [...new Set((await io.fetchSockets()).map(({ data }) => data.name))].sort());
  answer("send", async (message) => {
    if (!isText(message?.id, 40) || !isText(message.text, 1000)) return "The message is empty or too long.";
    const isStored = await post(`user:${name}:${message.id}`, name, message.text, 5);
    return isStored ? "" : "Too many messages. Wait a few seconds.";
  });
});
serving = true;
console.log(`${SELF} serves on port ${server.address().port}`);

// The nightly job runs on the leader. Its last run is stored, so a successor makes up for one that was missed or
// interrupted; the job must therefore be safe to repeat.
const schedule = new Cron(NIGHTLY);

async function nightlyJob(due) {
  const old = allMessages().filter(({ time }) => time < due.getTime() - 30 * DAY_MS);
  // One update can change only a limited number of keys.
  for (let start = 0; start < old.length; start += 1000)
    await messages.update({ delete: old.slice(start, start + 1000).map(({ id }) => id) }, WAIT);
  await post(`job:${due.toISOString()}`, "nightly job", `${SELF} deleted ${old.length} old messages.`);
}

while (!stopping.signal.aborted) {
  let leadership;
  try {
    leadership = await leader(cluster, "nightly job", { signal: stopping.signal });
    await jobs.compareAndSet("nightly", undefined, new Date(), WAIT);
    while (leadership.held) {
      const due = schedule.nextRun(await jobs.read("nightly", WAIT));
      if (due <= new Date()) {
        await nightlyJob(due);
        await jobs.set("nightly", new Date(), WAIT);
      } else await sleep(Math.min(due - Date.now(), DAY_MS), undefined, { signal: leadership.signal });
    }
  } catch (error) {
    if (!stopping.signal.aborted) console.error(`the nightly job was interrupted: ${error.message}`);
    await leadership?.release().catch(() => undefined);
    await sleep(1000);
  }
}
