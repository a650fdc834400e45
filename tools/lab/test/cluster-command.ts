import { readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { expect } from "vitest";
import { C_DAEMON_FILE, type Host, type Lab } from "../src/index.ts";
import { toolCommand } from "./node-tools.ts";

export const NAMES = ["alpha", "beta", "gamma", "delta"];

/** The command that runs corosync-cluster with a host name of its own, and with /etc/corosync first in PATH. */
export function clusterCommand({ number }: Host, args: readonly string[]): string[] {
  const shell = ["sh", "-c", 'hostname "$0"; PATH="/etc/corosync:$PATH" exec "$@"', NAMES[number - 1]!];
  return ["unshare", "--uts", ...shell, ...toolCommand("ts", "corosync-cluster"), ...args];
}

export function runCluster(host: Host, args: readonly string[], input = ""): Promise<string> {
  return host.run(clusterCommand(host, args), { input, timeoutMs: 90_000 });
}

export const etc = (host: Host, name = "corosync.conf") =>
  readFileSync(join(host.directory, "etc", name), "latin1");

export const NEW_FILE = "/etc/corosync/new.conf";

/** Runs `corosync-cluster apply` with an edited copy of the host's file. */
export function apply(host: Host, edit: (text: string) => string, ...options: string[]): Promise<string> {
  host.writeEtc("new.conf", edit(etc(host)));
  const command = [...toolCommand("ts", "corosync-cluster"), "apply", NEW_FILE, ...options];
  return host.run(command, { timeoutMs: 60_000 });
}

/** Checks that the hosts are the whole of a quorate cluster, with one file that C accepts. Returns that file. */
export async function expectCluster(lab: Lab, numbers: readonly number[]): Promise<string> {
  const hosts = numbers.map((number) => lab.host(number));
  const file = etc(hosts[0]!, "corosync.conf");
  for (const host of hosts) {
    expect(etc(host, "corosync.conf")).toBe(file);
    const status = () => host.run([...toolCommand("c", "corosync-quorumtool"), "-s"]).catch(String);
    const count = numbers.length;
    const expected = new RegExp(
      `Quorate: +Yes.*Expected votes: +${count}\\n.*Total votes: +${count}\\n`,
      "s",
    );
    await waitFor(async () => expect(await status()).toMatch(expected));
  }
  await hosts[0]!.run([C_DAEMON_FILE, "-t"]);
  return file;
}
