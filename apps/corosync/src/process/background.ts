import { spawn } from "node:child_process";
import { EXIT } from "../exit.ts";

/** Set in the child process of a background start, which reports to its parent until it is ready. */
const BACKGROUND_VARIABLE = "COROSYNC_BACKGROUND";

/** The maximum number of texts that may be queued for a parent that is not reading. */
const MAX_PENDING_TEXTS = 1_000;

/** The message of the background process to the parent that waits for it. */
type StartMessage = { readonly stderr: string } | { readonly ready: true };

/**
 * Starts the daemon in a session of its own and waits until it is ready (spec config 10.3). Until then, the daemon's
 * messages appear on this process's stderr.
 *
 * @param entryPath the daemon's main module
 * @param args the command line, without `-f`
 * @returns 0 once the daemon is ready, or the code that it ended with
 */
export function startInBackground(entryPath: string, args: readonly string[]): Promise<number> {
  // `spawn` throws some errors, such as a lack of memory, and emits the others.
  return new Promise<number>((resolve, reject) => {
    const child = spawn(process.execPath, [...process.execArgv, entryPath, "-f", ...args], {
      detached: true,
      stdio: ["ignore", "ignore", "ignore", "ipc"],
      // Under `node --watch`, the child would report its imports over the channel.
      env: { ...process.env, WATCH_REPORT_DEPENDENCIES: undefined, [BACKGROUND_VARIABLE]: "1" },
    });
    child.on("message", (message: StartMessage) => {
      if ("stderr" in message) {
        writeToStderr(message.stderr);
        return;
      }
      child.disconnect();
      child.unref();
      resolve(EXIT.normal);
    });
    child.on("error", reject);
    child.once("exit", (code) => resolve(code ?? EXIT.abort));
  }).catch((error: Error) => {
    writeToStderr(`Can't start in the background: ${error.message}\n`);
    return EXIT.fork;
  });
}

/** The channel to the process that started the daemon: stderr, or the parent process of a background start. */
export interface Starter {
  /** Writes a text immediately and unchanged. */
  write(text: string): void;
  /** True in the child process of a background start, whose own stderr is discarded. */
  readonly background: boolean;
  /** Reports that the daemon is ready, so that a waiting parent can exit. */
  ready(): void;
}

/** The starter of this process, found out from the environment that `startInBackground` set. */
export function starterOfThisProcess(): Starter {
  if (process.env[BACKGROUND_VARIABLE] === undefined || process.send === undefined) {
    return { write: writeToStderr, background: false, ready: () => undefined };
  }
  delete process.env[BACKGROUND_VARIABLE];
  const post = (message: StartMessage, sent: () => void = () => undefined) => {
    if (process.connected) process.send?.(message, sent);
    else sent();
  };
  return {
    write: boundedWriter((text, sent) => post({ stderr: text }, sent), MAX_PENDING_TEXTS),
    background: true,
    ready: () => post({ ready: true }),
  };
}

/** A stderr that has lost its reader must not change the exit code. */
function writeToStderr(text: string): void {
  if (process.stderr.listenerCount("error") === 0) process.stderr.on("error", () => undefined);
  process.stderr.write(text);
}

/**
 * Returns a writer that drops texts while too many are pending, and reports their number when there is room again. This
 * keeps the child's memory bounded while the parent is stopped.
 * @param send sends a text, and calls `sent` afterwards
 */
export function boundedWriter(
  send: (text: string, sent: () => void) => void,
  limit: number,
): (text: string) => void {
  let pending = 0;
  let dropped = 0;
  const sent = () => {
    pending--;
  };
  const hand = (text: string) => {
    pending++;
    send(text, sent);
  };
  return (text) => {
    if (pending >= limit) {
      dropped++;
      return;
    }
    if (dropped > 0)
      hand(`${dropped} log messages were dropped, because the parent process was not reading them\n`);
    dropped = 0;
    hand(text);
  };
}
