import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { expect } from "vitest";

export const INSTANCE = join(import.meta.dirname, "instance.mjs");

interface InstanceOptions {
  readonly self: string;
  readonly peers: readonly string[];
  readonly stateDirectory: string;
  readonly env: NodeJS.ProcessEnv;
}

/** A process that runs `instance.mjs`, or a bundle of it. */
export class Instance extends LabProcess {
  #asked = 0;

  constructor(command: readonly string[], { self, peers, stateDirectory, env }: InstanceOptions) {
    mkdirSync(stateDirectory, { recursive: true });
    super([...command, self, peers.join(), stateDirectory], { cwd: stateDirectory, env });
  }

  /** Sends a command. The program answers each with one line, in order. */
  async call(...command: unknown[]): Promise<unknown> {
    this.write(JSON.stringify(command));
    return JSON.parse(await this.waitForLog(/^/, { from: this.#asked++ }));
  }

  /** The program closes its cluster, and must then exit by itself. */
  async close(): Promise<void> {
    this.endInput();
    expect(await this.exited, this.errors.text).toEqual({ code: 0, signal: null });
  }
}
