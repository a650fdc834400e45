import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ConfigOptions } from "../corosync-conf.ts";
import type { DaemonKind } from "../daemon-node.ts";
import { CommandError } from "../execute.ts";
import { createLab, type Lab } from "../lab.ts";

/** The names of the test clusters. Each is reused for many faults. */
export type ClusterName = "files" | "knet" | "udpu" | "pair" | "nat" | "past";

const DOCTOR = resolve(import.meta.dirname, "../../../../apps/tools/bin/corosync-doctor.cjs");
const CFGTOOL = resolve(DOCTOR, "../corosync-cfgtool.cjs");
/** The doctor may measure twice, and waits for up to 15 s for a daemon that does not answer. */
const DOCTOR_LIMIT_MS = 60_000;
const LINK_LIMIT_MS = 20_000;

const CONFIG: Readonly<Record<ClusterName, ConfigOptions>> = {
  files: { transport: "knet", crypto: { cipher: "aes256", hash: "sha256" }, votequorum: true },
  knet: {
    transport: "knet",
    links: 2,
    crypto: { cipher: "aes256", hash: "sha256" },
    tokenTimeoutMs: 1000,
    votequorum: true,
  },
  past: { transport: "knet", crypto: { cipher: "aes256", hash: "sha256" }, votequorum: true },
  nat: { transport: "knet", tokenTimeoutMs: 1000, votequorum: true },
  udpu: { transport: "udpu", tokenTimeoutMs: 1000, votequorum: true },
  pair: {
    transport: "knet",
    crypto: { cipher: "aes256", hash: "sha256" },
    tokenTimeoutMs: 1000,
    quorum: { provider: "corosync_votequorum", two_node: 1 },
  },
};

/** The doctor's result on one node. */
export interface Diagnosis {
  /** Name of the first cause, or `healthy`. */
  readonly first: string;
  readonly text: string;
  readonly exitCode: number;
  /** The doctor's complete output. */
  readonly output: string;
}

/** A cluster in which faults are injected and healed one at a time. */
export class FaultCluster implements AsyncDisposable {
  readonly lab: Lab;
  readonly name: ClusterName;
  readonly kind: DaemonKind;
  readonly config: ConfigOptions;

  private constructor(lab: Lab, name: ClusterName, kind: DaemonKind) {
    this.lab = lab;
    this.name = name;
    this.kind = kind;
    this.config = CONFIG[name];
  }

  /**
   * Creates the cluster and waits for its ring. The `files` cluster has no daemons.
   * @param ours the hosts that start with our daemon, whatever the kind
   */
  static async open(
    name: ClusterName,
    kind: DaemonKind,
    ours: readonly number[] = [],
  ): Promise<FaultCluster> {
    const lab = await createLab(name === "pair" ? 2 : 3);
    const cluster = new FaultCluster(lab, name, kind);
    if ((cluster.config.links ?? 1) > 1) await lab.addLink(1);
    cluster.writeConfig();
    if (name !== "files") {
      for (const number of cluster.numbers) lab.host(number).start(ours.includes(number) ? "ts" : kind);
      await cluster.waitUntilHealthy();
    }
    return cluster;
  }

  get numbers(): number[] {
    return this.lab.numbers;
  }

  start(number: number): void {
    this.lab.host(number).start(this.kind);
  }

  async waitForRing(numbers: readonly number[]): Promise<void> {
    await this.lab.waitForRing(numbers);
  }

  /** Waits until the output of `corosync-cfgtool -s` on a host is as wanted. @throws Error after 20 s */
  async waitForLinks(number: number, isWanted: (status: string) => boolean): Promise<void> {
    const endMs = performance.now() + LINK_LIMIT_MS;
    for (;;) {
      const status = await this.run(number, process.execPath, CFGTOOL, "-s");
      if (isWanted(status)) return;
      if (performance.now() > endMs)
        throw new Error(`timed out waiting for the links of node ${number}:\n${status}`);
    }
  }

  /** Waits until all nodes are in one ring and all links are up, so that no fault shows in the next one. */
  async waitUntilHealthy(): Promise<void> {
    await this.waitForRing(this.numbers);
    await Promise.all(
      this.numbers.map((number) => this.waitForLinks(number, (status) => !status.includes("disconnected"))),
    );
  }

  /** Runs the doctor on a host. @param sinceMs the time of `performance.now()` before which events do not count */
  async diagnose(number: number, sinceMs: number, userId?: number): Promise<Diagnosis> {
    const asUser =
      userId === undefined ? [] : ["setpriv", `--reuid=${userId}`, `--regid=${userId}`, "--clear-groups"];
    const since = ((performance.now() - sinceMs) / 1000).toFixed(1);
    const command = [...asUser, process.execPath, DOCTOR, "--json", "--since", since];
    let exitCode = 0;
    let output: string;
    try {
      output = await this.lab.host(number).run(command, { timeoutMs: DOCTOR_LIMIT_MS });
    } catch (error) {
      if (!(error instanceof CommandError) || error.exitCode === undefined) throw error;
      exitCode = error.exitCode;
      output = error.stdout;
      if (output === "") throw error;
    }
    const { causes } = JSON.parse(output) as { causes: readonly { name: string; text: string }[] };
    return { first: causes[0]?.name ?? "healthy", text: causes[0]?.text ?? "", exitCode, output };
  }

  /** Writes the cluster's configuration to some hosts or all. Daemons log to a file, as on Debian. */
  writeConfig(config: ConfigOptions = {}, at: readonly number[] = this.numbers): void {
    this.lab.writeConfig({ ...this.config, ...config, totem: { ...this.config.totem, ...config.totem } }, at);
    const logfile = "to_logfile: yes\n  logfile: /var/log/corosync/corosync.log";
    for (const number of at) this.edit(number, (text) => text.replace("to_logfile: no", logfile));
  }

  /** Runs a command on a host. */
  run(number: number, ...command: string[]): Promise<string> {
    return this.lab.host(number).run(command);
  }

  /** Stops a node, and starts it with a configuration of its own, or with that of the cluster. */
  async restart(number: number, config: ConfigOptions = {}, edit?: (text: string) => string): Promise<void> {
    await this.lab.node(number).stop();
    this.writeConfig(config, [number]);
    if (edit !== undefined) this.edit(number, edit);
    this.start(number);
  }

  /** Changes the text of a host's corosync.conf. */
  edit(number: number, change: (text: string) => string): void {
    const file = join(this.lab.host(number).directory, "etc/corosync.conf");
    const before = readFileSync(file, "utf8");
    const after = change(before);
    if (after === before) throw new Error(`the edit did not change the configuration:\n${before}`);
    writeFileSync(file, after);
  }

  /** Gives a host a key that differs from the cluster's. */
  otherKey(number: number): void {
    this.lab.host(number).writeEtc("authkey", randomBytes(256), 0o400);
  }

  /** Writes a configuration to hosts, and makes the daemons in node 1's ring reload it. */
  async reload(config: ConfigOptions = {}, at = this.numbers): Promise<void> {
    this.writeConfig(config, at);
    await this.run(1, process.execPath, CFGTOOL, "-R");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.lab.teardown();
  }
}
