import { resolve } from "node:path";
import { createLab, type DaemonKind, type Host, type Lab, type LabProcess } from "@corosync/lab";
import { BenchCluster, C_CLIENT_CLUSTER } from "../bench-cluster.ts";
import { clientCommand, ratesIn } from "../client-command.ts";

/** The numbers of keys under the prefixes `bench.COUNT.` in the map of host 1. The other hosts have no such keys. */
export const KEY_COUNTS = [10, 10_000] as const;
/** The numbers of members of the groups `bench.COUNT`. */
export const MEMBER_COUNTS = [1, 50] as const;
/** The input of `corosync-cmapctl -p` that creates the keys, on host 1. */
export const KEY_FILE = "/etc/corosync/keys";

/**
 * Repeats a command for $0 microseconds. A shell inside the host does that, because entering the host takes longer than
 * most of C's tools.
 */
const REPEAT_SCRIPT = `
start=\${EPOCHREALTIME/[.,]}
while "$@" || exit; ((calls++, (elapsed = \${EPOCHREALTIME/[.,]} - start) < $0)); do :; done
printf '\\nresult run %d %d.%06d\\n' $calls $((elapsed / 1000000)) $((elapsed % 1000000))
`;

/** One implementation under test: a running cluster with its tools, and a spare host on which daemons are started. */
export class Contender implements AsyncDisposable {
  /** The running request-bench of each language, on host 1. */
  readonly #programs = new Map<DaemonKind, LabProcess>();

  private constructor(
    readonly cluster: BenchCluster,
    readonly spare: Lab,
    readonly checkout: string,
  ) {}

  /** @param checkout the built checkout whose daemon and tools run, unless the kind is C */
  static async start(
    kind: DaemonKind,
    checkout = resolve(import.meta.dirname, "../../../.."),
  ): Promise<Contender> {
    await using started = new AsyncDisposableStack();
    const cluster = started.use(await BenchCluster.start(kind, { ...C_CLIENT_CLUSTER, checkout }));
    const contender = new Contender(cluster, started.use(await createLab(1)), checkout);
    await contender.#populate();
    started.move();
    return contender;
  }

  /** The path of a tool, or of the daemon for the name `corosync`. */
  path(name: string): string {
    if (this.cluster.kind === "c") return `/usr/sbin/${name}`;
    const file = name === "corosync" ? "corosync/bin/corosync.js" : `tools/bin/${name}.cjs`;
    return resolve(this.checkout, "apps", file);
  }

  /** Repeats an operation of request-bench, and returns the calls per second. A C daemon always gets the C program. */
  async request(language: DaemonKind, operation: string, size: number, seconds: number): Promise<number> {
    const kind = this.cluster.kind === "c" ? "c" : language;
    const command = await clientCommand(kind, "request-bench");
    const program = this.#programs.getOrInsertComputed(kind, () => this.cluster.host(1).spawn(command));
    return rateIn(await program.ask(`${operation} ${size} ${seconds}`, /^result /));
  }

  /** Repeats a command, whose output goes to a pipe, and returns the runs per second. */
  async repeat(host: Host, command: readonly string[], seconds: number): Promise<number> {
    return rateIn(
      await host.run(["bash", "-c", REPEAT_SCRIPT, String(Math.round(seconds * 1e6)), ...command]),
    );
  }

  /** Gives the spare host a configuration file with this many nodes. */
  configureSpare(nodeCount: number): Host {
    const hosts = Array.from({ length: nodeCount }, (_, index) => index + 1);
    this.spare.writeConfig({ ...C_CLIENT_CLUSTER.network, hosts }, [1]);
    return this.spare.host(1);
  }

  async #populate(): Promise<void> {
    const host = this.cluster.host(1);
    const lines = KEY_COUNTS.flatMap((count) =>
      Array.from({ length: count }, (_, index) => `bench.${count}.key${index} u32 ${index}\n`),
    );
    host.writeEtc("keys", lines.join(""));
    await host.run([this.path("corosync-cmapctl"), "-p", KEY_FILE]);
    const members = this.cluster.host(2).spawn(await clientCommand("c", "request-bench"));
    for (const count of MEMBER_COUNTS) await members.ask(`populate ${count} 0`, /^result /);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.cluster[Symbol.asyncDispose](), this.spare.teardown()]);
  }
}

function rateIn(output: string): number {
  const [result] = ratesIn(output);
  if (result === undefined) throw new Error(`the program printed no result: ${output}`);
  return result[1];
}
