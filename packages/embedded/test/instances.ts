import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type EmbeddedCluster, openCluster, type PeerOptions } from "../src/index.ts";

/** Instances as a service has them, on loopback and on disk. */
export class Instances implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), "instances-"));
  readonly nodes: EmbeddedCluster[] = [];
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  readonly #port = randomInt(10_000, 30_000);

  constructor(readonly count: number) {}

  async startAll(options?: Partial<PeerOptions>): Promise<EmbeddedCluster[]> {
    return await Promise.all(Array.from({ length: this.count }, (_, at) => this.start(at, options)));
  }

  /** Starts or restarts an instance. One beyond `count` is not in the list of the others, and so has no vote. */
  async start(at: number, options?: Partial<PeerOptions>): Promise<EmbeddedCluster> {
    await this.nodes[at]?.close();
    const peers = Array.from(
      { length: Math.max(this.count, at + 1) },
      (_, i) => `${this.#network}.${i + 1}:${this.#port}`,
    );
    const stateDirectory = join(this.directory, `${at}`);
    mkdirSync(stateDirectory, { recursive: true });
    this.nodes[at] = await openCluster({
      self: peers[at]!,
      peers,
      insecure: true,
      stateDirectory,
      ...options,
    });
    return this.nodes[at];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.close()));
    rmSync(this.directory, { recursive: true });
  }
}
