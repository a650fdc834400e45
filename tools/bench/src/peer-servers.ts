import { spawnSync } from "node:child_process";
import { join } from "node:path";
import type { Host, Lab, LabProcess } from "@corosync/lab";

const LIMIT = { timeoutMs: 60_000 };

/** Whether a program is installed. Prints a note if it is not. */
export function isInstalled(program: string): boolean {
  const found = spawnSync(program, ["--version"]).error === undefined;
  if (!found) console.error(`skipping ${program}: it is not installed`);
  return found;
}

/** Starts a NATS server with JetStream on every host. Resolves when they have a leader. */
export async function startNatsServers({ hosts }: Lab): Promise<LabProcess[]> {
  const route = ({ address }: Host) => `nats://${address}:6222`;
  const servers = hosts.map((host) =>
    host.spawn([
      ...["nats-server", "-n", `n${host.number}`, "-js", "-sd", join(host.directory, "nats")],
      ...["--cluster_name", "bench", "--cluster", route(host), "--routes", hosts.map(route).join(",")],
    ]),
  );
  for (const { errors } of servers) await errors.waitFor(/new .*metadata leader/, LIMIT);
  return servers;
}

/** Starts etcd on every host. Resolves when all serve clients. */
export async function startEtcdServers({ hosts }: Lab): Promise<LabProcess[]> {
  const peer = ({ address }: Host) => `http://${address}:2380`;
  const servers = hosts.map((host) =>
    host.spawn([
      ...["etcd", "--name", `e${host.number}`, "--data-dir", join(host.directory, "etcd")],
      ...["--listen-peer-urls", peer(host), "--initial-advertise-peer-urls", peer(host)],
      ...["--initial-cluster", hosts.map((other) => `e${other.number}=${peer(other)}`).join(",")],
    ]),
  );
  for (const { errors } of servers) await errors.waitFor(/ready to serve client requests/, LIMIT);
  return servers;
}
