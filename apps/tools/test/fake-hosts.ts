import { appendFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { acceptsRemoteConfig } from "@corosync/config/internal";
import { onTestFinished } from "vitest";
import type { ChangeOptions } from "../src/cluster/change-configuration.ts";
import { ChangeError } from "../src/cluster/change-error.ts";
import type { Host } from "../src/cluster/host.ts";
import type { DaemonStatus, LocalDaemon } from "../src/cluster/local-daemon.ts";
import { NodeFiles, summarize } from "../src/cluster/node-files.ts";
import { notAcceptedText } from "../src/cluster/remote-config.ts";
import { ToolFailure } from "../src/tool-failure.ts";

/**
 * A host with real files and a model of a daemon. Daemons form a ring if they have loaded the same configuration and
 * key. The addresses are on loopback, so that invitations use real TLS.
 */
export class FakeHost implements Host, LocalDaemon {
  readonly configDirectory = mkdtempSync(join(tmpdir(), "cluster-host-"));
  readonly files = new NodeFiles(this.configDirectory);
  readonly daemon = this;
  readonly pacemaker = {
    cibDirectory: join(this.configDirectory, "cib"),
    stopCommand: "true",
    isRunning: () => this.runsPacemaker,
    fencingHistory: async (): Promise<string | null> => null,
  };
  runsPacemaker = false;
  loaded: { text: string; key: string } | null = null;
  isEnabled = false;
  failsToStart = false;
  isFirewalled = false;
  /** The names of members that run C Corosync. */
  copyTo: string[] = [];
  /** Further hazards of every change. */
  hazards: string[] = [];
  /** Called before each change to a daemon. */
  onStep: () => void = () => undefined;
  readonly #network: readonly FakeHost[];
  /** The first addresses of the members that a status has shown. */
  readonly #met = new Set<string>();

  constructor(
    readonly name: string,
    readonly addresses: readonly string[],
    network: readonly FakeHost[],
  ) {
    this.#network = network;
    onTestFinished(() => rmSync(this.configDirectory, { recursive: true, force: true }));
  }

  get text(): string {
    return readFileSync(this.files.configFile, "utf8");
  }

  async status(): Promise<DaemonStatus | null> {
    if (this.loaded === null) return null;
    const { clusterName, nodes, settings } = summarize(this.loaded.text);
    const ring = this.#ring();
    for (const { addresses } of ring) this.#met.add(addresses[0]!);
    return {
      clusterName,
      quorate: 2 * ring.length > nodes.length || settings.get("quorum.two_node") !== undefined,
      nodes: nodes.map((node) => ({
        ...node,
        isLocal: this.addresses.includes(node.addresses[0]!),
        hasBeenMember: this.#met.has(node.addresses[0]!),
        isMember: ring.some(({ addresses }) => addresses.includes(node.addresses[0]!)),
      })),
    };
  }

  async enable(): Promise<null> {
    this.onStep();
    this.isEnabled = true;
    return null;
  }

  async restart(): Promise<void> {
    await this.stop();
    this.onStep();
    if (this.failsToStart) throw new ToolFailure("The daemon has failed.", "CS_ERR_LIBRARY");
    this.loaded = { text: this.text, key: this.files.readKey()?.toString("hex") ?? "" };
  }

  async stop(): Promise<void> {
    this.onStep();
    this.loaded = null;
  }

  async change({ edit, dryRun, force, areAbsentNodesDown }: ChangeOptions) {
    this.onStep();
    const old = this.loaded!.text;
    const text = edit(old);
    const ring = this.#ring();
    if (!acceptsRemoteConfig(summarize(old).settings))
      throw new ChangeError("refused", notAcceptedText(ring.map(({ name }) => name)));
    const count = summarize(text).nodes.length;
    const hazards = count > 2 && 2 * ring.length <= count ? ["Quorum would be lost."] : [...this.hazards];
    const isPairSplit = old.includes("two_node") && ring.length === 1;
    if (isPairSplit && count === 1 && !areAbsentNodesDown) hazards.push("The other node may be quorate.");
    if (hazards.length > 0 && !force) throw new ChangeError("refused", "Add --force.");
    if (!dryRun) {
      for (const host of ring) host.loaded!.text = text;
      // Tests count calls of writeFileSync as steps of the command, and this write is the daemon's.
      for (const host of ring) appendFileSync(host.files.configFile, text, { flag: "w" });
    }
    return {
      changed: text !== old,
      text,
      copyTo: this.copyTo,
      plan: { hazards },
    };
  }

  #ring(): FakeHost[] {
    const hears = (other: FakeHost) =>
      !this.isFirewalled &&
      !other.isFirewalled &&
      JSON.stringify(other.loaded) === JSON.stringify(this.loaded);
    return this.#network.filter((other) => other === this || hears(other));
  }
}

/** Returns the empty hosts alpha, beta and gamma. */
export function fakeHosts(): [FakeHost, FakeHost, FakeHost] {
  const network: FakeHost[] = [];
  for (const [index, name] of ["alpha", "beta", "gamma"].entries())
    network.push(new FakeHost(name, [`127.0.0.${index + 1}`], network));
  return network as [FakeHost, FakeHost, FakeHost];
}
