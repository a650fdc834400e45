import { waitFor } from "@corosync/lab-process";
import type { Supervisor } from "@corosync/sam";
import type { SamCluster } from "@corosync/sam/internal";
import { runSam } from "../src/sam/corosync-sam.ts";

const runs: Run[] = [];

/** A run of the tool within this process. */
export class Run {
  stdout = "";
  readonly lines: string[] = [];
  readonly ended: Promise<number>;
  /** The exit code, once the tool has ended. */
  code: number | undefined;
  readonly supervisor: Promise<Supervisor>;

  constructor(args: readonly string[], cluster?: SamCluster) {
    let supervising: (supervisor: Supervisor) => void = () => {};
    this.supervisor = new Promise((resolve) => {
      supervising = resolve;
    });
    this.ended = runSam(args, {
      stdout: (text) => {
        this.stdout += text;
      },
      stderr: (text) => {
        this.lines.push(...text.trimEnd().split("\n"));
      },
      supervising,
      forwardSignals: false,
      ...(cluster && { cluster }),
    });
    runs.push(this);
    void this.ended.then((code) => {
      this.code = code;
    });
  }

  /** Ends the supervision with SIGKILL. */
  async kill(): Promise<void> {
    await (await this.supervisor).terminate(9);
  }

  /** Waits until supervision has started, then ends it as SIGTERM would. */
  async terminate(): Promise<void> {
    await (await this.supervisor).terminate();
  }

  /** Resolves once `times` lines match the pattern. */
  async line(pattern: RegExp, times = 1): Promise<void> {
    await waitFor(() => this.lines.filter((line) => pattern.test(line)).length >= times);
  }
}

/** Kills the programs that a failed test has left running. */
export async function endRuns(): Promise<void> {
  await Promise.all(runs.splice(0).map((tool) => (tool.code === undefined ? tool.kill() : undefined)));
}

/** Options for a short interval and immediate restarts. */
export const FAST = ["--interval", "1200", "--restart-delay", "0"];
/** Supervises a command. */
export const run = (...args: string[]) => new Run(["run", ...FAST, ...args]);
/** The final arguments of a command line that runs a shell script. */
export const shell = (script: string) => ["--", "/bin/sh", "-c", script];
