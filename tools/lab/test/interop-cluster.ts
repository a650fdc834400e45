import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, expect } from "vitest";
import {
  type ConfigOptions,
  createLab,
  type DaemonKind,
  type DaemonNode,
  type Lab,
  type StressClient,
  startStress,
} from "../src/index.ts";

/** Which daemon runs on hosts 1, 2, 3, … */
export type Mix = readonly DaemonKind[];

/**
 * The mixes that every scenario runs with: one C node among two of ours, and the reverse. To check a scenario itself,
 * choose others with COROSYNC_INTEROP_MIXES=ccc,ttt (c for C, t for ours).
 */
export const MIXES: readonly Mix[] = (process.env["COROSYNC_INTEROP_MIXES"] ?? "ttc,cct")
  .split(",")
  .map((letters) => [...letters].map((letter) => (letter === "t" ? "ts" : "c")));

/**
 * Returns every `step`th of some variants of a test, chosen by the run's seed. The nightly suite `interop-all` gets all
 * of them. Use it where the variants differ only in which hosts run C, or repeat what unit tests replay.
 */
export function oneIn<T>(step: number, variants: readonly T[]): readonly T[] {
  if (process.env["COROSYNC_INTEROP_ALL"]) return variants;
  const first = Number(process.env["TEST_SEED"]) % Math.min(step, variants.length);
  return variants.filter((_, index) => index % step === first);
}

export function mixTitle(mix: Mix): string {
  return mix.map((kind) => (kind === "ts" ? "ours" : "C")).join(" + ");
}

const GROUP = "interop";

/** A lab with a configuration and a daemon kind for every host. */
export class InteropCluster {
  readonly lab: Lab;
  readonly mix: Mix;
  readonly numbers: readonly number[];

  constructor(lab: Lab, mix: Mix) {
    this.lab = lab;
    this.mix = mix;
    this.numbers = mix.map((_, index) => index + 1);
  }

  /** Host numbers of one kind. */
  ofKind(kind: DaemonKind): number[] {
    return this.numbers.filter((number) => this.mix[number - 1] === kind);
  }

  node(number: number): DaemonNode {
    return this.lab.node(number);
  }

  start(number: number): DaemonNode {
    return this.lab.host(number).start(this.mix[number - 1]!);
  }

  async startAll(): Promise<void> {
    for (const number of this.numbers) this.start(number);
    await this.waitForRing(this.numbers);
  }

  /** Waits until each of these nodes has a synchronised ring of exactly these nodes, and one ring id. */
  async waitForRing(numbers: readonly number[], timeoutMs?: number): Promise<void> {
    await this.lab.waitForRing(numbers, timeoutMs);
    // Two rings of the same nodes may follow each other, and the logs do not arrive at the same time.
    await waitFor(async () => {
      const ringIds = (await this.lab.waitForRing(numbers)).map(({ ringId }) => ringId);
      expect(ringIds).toEqual(numbers.map(() => ringIds[0]));
    });
  }

  /** The kind of a host's clients and tools: that of its daemon on host 1, the other kind elsewhere, to test both. */
  clientKind(number: number): DaemonKind {
    const daemon = this.mix[number - 1]!;
    return (daemon === "c") === (number === 1) ? "c" : "ts";
  }

  /** A client on a host; its seed is the host's number. */
  join(number: number, maxLengthBytes?: number): Promise<StressClient> {
    const options = { group: GROUP, seed: number, ...(maxLengthBytes !== undefined && { maxLengthBytes }) };
    return startStress(this.lab.host(number), this.clientKind(number), options);
  }

  /** One client on each of the hosts; resolves when each sees all. */
  async joinAll(maxLengthBytes?: number): Promise<StressClient[]> {
    const clients: StressClient[] = [];
    for (const number of this.numbers) clients.push(await this.join(number, maxLengthBytes));
    await Promise.all(clients.map((client) => client.waitForGroup(clients)));
    return clients;
  }
}

/** Runs a scenario on a fresh lab. */
export async function withCluster(
  mix: Mix,
  config: ConfigOptions,
  scenario: (cluster: InteropCluster) => Promise<void>,
): Promise<void> {
  await using lab = await createLab(mix.length);
  lab.writeConfig(config);
  await scenario(new InteropCluster(lab, mix));
}

/**
 * Sets up a cluster that a group of tests shares; each must leave it as it found it. The lab is created before the
 * first test, and the tests start the daemons.
 * @returns a function that returns the cluster
 */
export function sharedCluster(mix: Mix, config: ConfigOptions): () => InteropCluster {
  let cluster: InteropCluster;
  beforeAll(async () => {
    cluster = new InteropCluster(await createLab(mix.length), mix);
    cluster.lab.writeConfig(config);
  });
  afterAll(() => cluster.lab.teardown());
  return () => cluster;
}
