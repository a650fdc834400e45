// A client of the chat's published ports. It answers each line `[command, ...arguments]` with a line of JSON.
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const request = (port, path, options) =>
  fetch(`http://127.0.0.1:${port}${path}`, { ...options, signal: AbortSignal.timeout(30_000) });

/** The first login with a name stores its password, and every login stores a session. */
async function login(port, name, password) {
  const headers = { "content-type": "application/json" };
  return (
    await request(port, "/login", { method: "POST", headers, body: JSON.stringify({ name, password }) })
  ).status;
}

const accounts = [];
let writing = null;

const commands = {
  ready: (ports) =>
    Promise.all(
      ports.map((port) =>
        request(port, "/ready").then(
          ({ ok }) => ok,
          () => false,
        ),
      ),
    ),

  /** Creates accounts, one after the other, until `stop`. */
  write(port) {
    const state = { runs: true, statuses: [] };
    const loop = async () => {
      for (; state.runs; await sleep(200)) {
        const name = randomUUID().slice(0, 30);
        state.statuses.push(await login(port, name, "right").catch(String));
        if (state.statuses.at(-1) === 204) accounts.push(name);
      }
    };
    writing = { state, done: loop() };
  },

  /** Waits for three more attempts. Returns the status of each attempt. */
  async stop() {
    const { state, done } = writing;
    for (const count = state.statuses.length + 3; state.statuses.length < count;) await sleep(50);
    state.runs = false;
    await done;
    return state.statuses;
  },

  /** Returns the accounts that this instance lacks: only one that exists refuses another password. */
  async lost(port) {
    const lost = [];
    for (const name of accounts) if ((await login(port, name, "wrong")) !== 403) lost.push(name);
    return lost;
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...args] = JSON.parse(line);
  console.log(JSON.stringify((await commands[command](...args)) ?? null));
}
