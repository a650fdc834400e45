import { resolve } from "node:path";
import { createLab, type Lab, type LabProcess } from "@corosync/lab";
import { startEtcdServers } from "../peer-servers.ts";
import type { Sample } from "../sample-table.ts";

const built = (file: string) => resolve(import.meta.dirname, "../../dist/defined-service", file);
/** V8 is still compiling in the first seconds. */
const WARM_UP_SECONDS = 5;
/** The port of etcd, which our gateway uses too. */
const GATEWAY_PORT = 2379;
const ROWS = {
  "commands, 64 callers": "set 64",
  "commands, one caller": "set 1",
  "linearizable queries, 64 callers": "read 64",
  "linearizable queries, one caller": "read 1",
};

async function rateOf(caller: LabProcess, load: string, seconds: number): Promise<number> {
  const answer = await caller.ask(`${load} ${seconds}`, /^done /, { timeoutMs: seconds * 1000 + 60_000 });
  return Number(answer.slice("done ".length));
}

/** @param source the built checkout whose daemons run, or "etcd" */
async function startServers(lab: Lab, source: string): Promise<void> {
  if (source === "etcd") await startEtcdServers(lab);
  else {
    const crypto = { cipher: "aes256", hash: "sha256" };
    lab.writeConfig({ transport: "knet", crypto, service: built("orders-service.js") });
    for (const host of lab.hosts) host.start("ts", { checkout: source });
    await lab.waitForRing();
  }
}

async function measureRows(callers: LabProcess[], column: string, seconds: number): Promise<Sample[]> {
  await Promise.all(callers.map((caller) => rateOf(caller, "set 1", WARM_UP_SECONDS)));
  const samples: Sample[] = [];
  for (const [row, load] of Object.entries(ROWS))
    for (const caller of callers) samples.push({ row, column, value: await rateOf(caller, load, seconds) });
  return samples;
}

/**
 * Measures callers that use the HTTP gateway of their own host, with each of Node's two HTTP clients.
 * @param source this checkout, or "etcd"
 */
export async function measureHttpCallers(source: string, seconds: number): Promise<Sample[]> {
  await using lab = await createLab(3);
  await startServers(lab, source);
  const server = source === "etcd" ? "etcd" : "ours";
  if (server === "ours")
    for (const host of lab.hosts)
      await host
        .spawn([process.execPath, built("orders-gateway.js"), `${GATEWAY_PORT}`])
        .waitForLog(/^listening/);
  const samples: Sample[] = [];
  for (const client of ["fetch", "node:http"]) {
    const command = [
      process.execPath,
      built("http-caller.js"),
      server,
      client,
      `http://127.0.0.1:${GATEWAY_PORT}`,
    ];
    const callers = lab.hosts.map((host) => host.spawn(command));
    const format = server === "ours" && client === "fetch" ? "remote client" : "JSON";
    samples.push(...(await measureRows(callers, `${server}, ${format} (${client})`, seconds)));
  }
  return samples;
}

/**
 * Measures callers that wait until a consumer, or etcd's watch, has the event of their write. Each host takes a turn.
 * @param source this checkout, or "etcd"
 */
export async function measureConsumer(source: string, seconds: number): Promise<Sample[]> {
  await using lab = await createLab(3);
  await startServers(lab, source);
  const server = source === "etcd" ? "etcd" : "ours";
  const column = source === "etcd" ? "etcd's watch (JSON over HTTP)" : "our consumer";
  const samples: Sample[] = [];
  for (const host of lab.hosts) {
    const caller = host.spawn([process.execPath, built("consumer-caller.js"), server]);
    await rateOf(caller, "set 64", WARM_UP_SECONDS / 2);
    samples.push({ row: "64 callers", column, value: await rateOf(caller, "set 64", seconds) });
    samples.push({ row: "one caller", column, value: await rateOf(caller, "set 1", seconds) });
  }
  return samples;
}

/**
 * Measures callers that await each call. Each host takes a turn, because its place in the ring matters, as does
 * whether it has etcd's leader.
 * @param source the built checkout whose daemons run, or "etcd"
 */
export async function measureWaitingCallers(
  source: string,
  column: string,
  seconds: number,
): Promise<Sample[]> {
  await using lab = await createLab(3);
  await startServers(lab, source);
  const callers = lab.hosts.map((host) => host.spawn([process.execPath, built("orders-caller.js"), source]));
  const samples = await measureRows(callers, column, seconds);
  for (const reader of callers) {
    const rates = await Promise.all(
      callers.map((caller) => rateOf(caller, caller === reader ? "read 1" : "set 1", seconds)),
    );
    samples.push({
      row: "linearizable queries, while two others write",
      column,
      value: rates[callers.indexOf(reader)]!,
    });
  }
  return samples;
}
