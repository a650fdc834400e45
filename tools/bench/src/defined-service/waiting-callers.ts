import { resolve } from "node:path";
import { createLab, type LabProcess } from "@corosync/lab";
import { startEtcdServers } from "../peer-servers.ts";
import type { Sample } from "../sample-table.ts";

const built = (file: string) => resolve(import.meta.dirname, "../../dist/defined-service", file);
/** V8 is still compiling in the first seconds. */
const WARM_UP_SECONDS = 5;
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
  if (source === "etcd") await startEtcdServers(lab);
  else {
    const crypto = { cipher: "aes256", hash: "sha256" };
    lab.writeConfig({ transport: "knet", crypto, service: built("orders-service.js") });
    for (const host of lab.hosts) host.start("ts", { checkout: source });
    await lab.waitForRing();
  }
  const callers = lab.hosts.map((host) => host.spawn([process.execPath, built("orders-caller.js"), source]));
  await Promise.all(callers.map((caller) => rateOf(caller, "set 1", WARM_UP_SECONDS)));
  const samples: Sample[] = [];
  for (const [row, load] of Object.entries(ROWS))
    for (const caller of callers) samples.push({ row, column, value: await rateOf(caller, load, seconds) });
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
