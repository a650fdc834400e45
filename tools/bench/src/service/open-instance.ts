import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { openCluster } from "@corosync/embedded";
import type { Host, Lab, LabProcess } from "@corosync/lab";

/** Starts a program of this folder as the instance of a host. Resolves when it has printed "ready". */
export async function startInstance(
  lab: Lab,
  host: Host,
  program: string,
  argument: string,
): Promise<LabProcess> {
  const file = join(import.meta.dirname, `../../dist/service/${program}.js`);
  const place = [join(host.directory, program), host.address, ...lab.hosts.map(({ address }) => address)];
  const instance = host.spawn([process.execPath, file, argument, ...place], program);
  await instance.waitForLog(/^ready/, { timeoutMs: 60_000 });
  return instance;
}

/** Opens the cluster of a program that `startInstance` has started, with default settings. */
export function openInstance(): ReturnType<typeof openCluster> {
  const [stateDirectory = "", self = "", ...peers] = process.argv.slice(3);
  mkdirSync(stateDirectory, { recursive: true });
  return openCluster({ self, peers, stateDirectory, secret: "SgkPQ1mV0x4n8sT2bR7yLw5cJh3fZa9dEu6oKiNqXvM=" });
}
