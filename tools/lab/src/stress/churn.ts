import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { LabProcess } from "@corosync/lab-process";
import type { Host } from "../host.ts";
import type { Lab } from "../lab.ts";

/** The interval between membership changes, and between clients. */
export const CHURN_PERIOD_MS = 100;
/** One in this many departures is a crash. */
const DEPARTURES_PER_CRASH = 16;

/**
 * Lets a node on the lab's last host join and leave the ring, while clients come and go on the first two hosts.
 * @throws Error when one of these programs fails
 */
export async function churn(lab: Lab, changes: number, tokenTimeoutMs: number): Promise<void> {
  const clients = [1, 2].map((number) => start(lab.host(number), "transient-clients", [CHURN_PERIOD_MS]));
  const host = lab.host(lab.hosts.length);
  const members = lab.hosts.map(({ number, address }) => `${number}=${address}`);
  const startNode = () => start(host, "flapping-node", [host.number, tokenTimeoutMs, ...members]);

  let node = startNode();
  for (let departure = 1; departure <= changes / 2; departure++) {
    await Promise.all([node.ask("join", /^done join$/), sleep(CHURN_PERIOD_MS)]);
    if (departure % DEPARTURES_PER_CRASH === 0) {
      await node.kill("SIGKILL");
      node = startNode();
    } else {
      await Promise.all([node.ask("leave", /^done leave$/), sleep(CHURN_PERIOD_MS)]);
    }
  }

  for (const program of [node, ...clients]) program.endInput();
  await node.waitForExit("the end of its input");
  for (const program of clients) await program.waitForLog(/^passed [1-9]/);
}

function start(host: Host, name: string, args: readonly (string | number)[]): LabProcess {
  const file = resolve(import.meta.dirname, `../../dist/stress/${name}.js`);
  return host.spawn([process.execPath, file, ...args.map(String)], `${name} on host ${host.number}`);
}
