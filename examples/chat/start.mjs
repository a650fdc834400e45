// Runs three instances on this machine with a load balancer, and restarts one that ends, as an orchestrator would.
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

/** The load balancer's port. The instances use the next three, each for HTTP over TCP and for the cluster over UDP. */
const port = Number(process.env.PORT ?? 8080);
const ports = [port + 1, port + 2, port + 3];
const folder = mkdtempSync(join(tmpdir(), "chat-"));
const shared = {
  ...process.env,
  ADDRESS: "127.0.0.1",
  PEERS: ports.map((own) => `127.0.0.1:${own}`).join(","),
  CLUSTER_SECRET: randomBytes(32).toString("base64"),
  COOKIE_SECRET: randomBytes(32).toString("base64"),
};
const stopping = new AbortController();
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) process.on(signal, () => stopping.abort());

async function supervise(own) {
  const SELF = `127.0.0.1:${own}`;
  const STATE_DIRECTORY = join(folder, `${own}`);
  mkdirSync(STATE_DIRECTORY);
  while (!stopping.signal.aborted) {
    const instance = spawn(process.execPath, [fileURLToPath(new URL("server.mjs", import.meta.url))], {
      env: {
        ...shared,
        SELF,
        STATE_DIRECTORY,
        COROSYNC_SOCKET_DIR: join(STATE_DIRECTORY, "sockets"),
        PORT: `${own}`,
      },
      stdio: ["ignore", "inherit", "inherit"],
    });
    const stop = () => instance.kill();
    stopping.signal.addEventListener("abort", stop);
    console.log(`${SELF} has started; to crash it, run: kill -9 ${instance.pid}`);
    await once(instance, "exit");
    stopping.signal.removeEventListener("abort", stop);
    if (stopping.signal.aborted) return;
    console.log(`${SELF} has ended, and restarts in 3 seconds`);
    await sleep(3000);
  }
}

/** Passes a connection to the next instance that is ready, and waits if none is. */
let turn = 0;
async function forward(client) {
  client.on("error", () => client.destroy());
  for (; !client.destroyed; await sleep(50)) {
    const own = ports[turn++ % ports.length];
    const request = { method: "HEAD", signal: AbortSignal.timeout(2000) };
    const probe = await fetch(`http://127.0.0.1:${own}/ready`, request).catch(() => undefined);
    if (!probe?.ok) continue;
    const instance = connect(own, "127.0.0.1").on("error", () => client.destroy());
    client.on("close", () => instance.destroy());
    client.pipe(instance).pipe(client);
    return;
  }
}

await once(createServer(forward).listen(port, "127.0.0.1"), "listening");
console.log(`Open http://127.0.0.1:${port}/ in a browser. Ctrl+C stops the chat and deletes its data.`);
await Promise.all(ports.map(supervise));
rmSync(folder, { recursive: true });
process.exit(0);
