import { styleText } from "node:util";
import { escapeControls } from "@corosync/support";
import { checkStandardOutput, type OutputCheckOptions } from "@corosync/support/system";

/** The interval at which the waiting indicator is updated. Shorter waits are not shown. */
const TICK_MS = 1000;
const CLEAR_LINE = "\r\u001b[K";

/**
 * A tool's output streams, and the waiting indicator that it shows on a terminal. Strings pass through `printable`.
 * Bytes are written unchanged: they are for output whose format C defines, and for output with colours.
 */
export interface ToolStreams {
  stdout(text: string | Uint8Array): void;
  stderr(text: string | Uint8Array): void;
  /**
   * After one second, shows what the tool is waiting for and the elapsed time. Any output, or a call with null, clears
   * the indicator. Nothing is shown if standard error is not a terminal or NO_COLOR is set.
   */
  waitFor(what: string | null): void;
}

/** Escapes all control characters of a tool's output except line breaks and tabs. JSON keeps its value. */
export function printable(text: string): string {
  return escapeControls(text, "\n\t");
}

/** Returns the streams of this process, and makes it exit when its standard output is closed or fails. */
export function toolStreams(options?: OutputCheckOptions): ToolStreams {
  checkStandardOutput(options);
  return streamsWith(process.stdout, process.stderr, showsColour(process.stderr));
}

/** Whether a stream is a terminal whose user has not set NO_COLOR. */
export function showsColour(stream: { readonly isTTY?: boolean }, environment = process.env): boolean {
  return stream.isTTY === true && !environment["NO_COLOR"];
}

type Writable = Pick<NodeJS.WritableStream, "write">;

/** @param isTerminal whether `stderr` is a terminal */
export function streamsWith(stdout: Writable, stderr: Writable, isTerminal: boolean): ToolStreams {
  let timer: NodeJS.Timeout | undefined;
  let isShown = false;
  const end = () => {
    clearInterval(timer);
    if (isShown) stderr.write(CLEAR_LINE);
    isShown = false;
  };
  return {
    stdout(text) {
      end();
      stdout.write(typeof text === "string" ? printable(text) : text);
    },
    stderr(text) {
      end();
      stderr.write(typeof text === "string" ? printable(text) : text);
    },
    waitFor(what) {
      end();
      if (what === null || !isTerminal) return;
      let seconds = 0;
      timer = setInterval(() => {
        isShown = true;
        const line = `Waiting for ${escapeControls(what)} (${++seconds} s)`;
        stderr.write(CLEAR_LINE + styleText("dim", line, { validateStream: false }));
      }, TICK_MS).unref();
    },
  };
}
