import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "./wait-for.ts";

/** Makes the name lookups of a program hang, without any network: glibc reads a named pipe as its `host.conf`. */
export class StalledResolver implements Disposable {
  /** The environment variables for the program. */
  readonly env: { readonly RESOLV_HOST_CONF: string };
  #writer: number | null = null;

  constructor(folder: string) {
    this.env = { RESOLV_HOST_CONF: join(folder, "host.conf") };
    execFileSync("mkfifo", [this.env.RESOLV_HOST_CONF]);
  }

  /** Resolves when a lookup has begun. */
  async entered(): Promise<void> {
    // This fails until the pipe has a reader, which then waits for data.
    await waitFor(() => {
      this.#writer = openSync(this.env.RESOLV_HOST_CONF, constants.O_WRONLY | constants.O_NONBLOCK);
    });
  }

  [Symbol.dispose](): void {
    if (this.#writer !== null) closeSync(this.#writer);
  }
}
