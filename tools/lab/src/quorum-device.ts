import type { LabProcess } from "@corosync/lab-process";
import { compileCProgram } from "./c-programs.ts";
import type { Host } from "./host.ts";

/** Short enough for several polls within the device timeout that the tests configure. */
const POLL_INTERVAL_MS = 500;

/** A quorum device written in C on libvotequorum, with master-wins enabled. */
export class CDevice {
  readonly #process: LabProcess;

  private constructor(process: LabProcess) {
    this.#process = process;
  }

  /** Resolves when the device has cast its vote. */
  static async start(host: Host, name: string): Promise<CDevice> {
    const program = await compileCProgram("votequorum-device");
    const args = ["--name", name, "--interval", String(POLL_INTERVAL_MS), "--master-wins"];
    const process = host.spawn([program, ...args], `quorum device on host ${host.number}`);
    await process.waitForLog(/^voted$/);
    return new CDevice(process);
  }

  /** From now on the device is alive, but does not vote. */
  async withhold(): Promise<void> {
    this.#process.write("withhold");
    await this.#process.waitForLog(/^withheld$/);
  }

  /** Unregisters the device and waits for it to exit. */
  async unregister(): Promise<void> {
    this.#process.write("unregister");
    await this.#process.waitForExit("unregister");
  }

  /** Kills the device without unregistering it. */
  async kill(): Promise<void> {
    await this.#process.kill("SIGKILL");
  }
}
