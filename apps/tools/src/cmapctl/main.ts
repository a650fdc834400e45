import { connect } from "@corosync/client";
import { disableDebugSignal, LineTooLongError, readBounded, readLines } from "@corosync/support/system";
import { toolStreams } from "../tool-streams.ts";
import { connectWithRetries } from "./connect-with-retries.ts";
import { runCmapctl } from "./corosync-cmapctl.ts";

disableDebugSignal();

const streams = toolStreams();
/** Whether the user's input is being read, which it is while changes are being tracked. */
let readsInput = false;
runCmapctl(process.argv.slice(2), {
  ...streams,
  connect: () => {
    streams.waitFor("the daemon");
    return connectWithRetries(() => connect({ waitUntilReady: false, services: ["cmap"] }));
  },
  readFile: readBounded,
  readStdin: (maxBytes) => readBounded(process.stdin, maxBytes),
  quit: () => {
    streams.waitFor(null);
    const asked = new AbortController();
    readsInput = true;
    void untilQuit().then(() => asked.abort());
    return asked.signal;
  },
}).then((exitCode) => {
  process.exitCode = exitCode;
  streams.waitFor(null);
  if (readsInput) process.stdin.destroy();
});

/** Resolves when the user types "q", or the input ends. */
async function untilQuit(): Promise<void> {
  try {
    for await (const line of readLines(process.stdin)) if (line.toString().startsWith("q")) return;
  } catch (error) {
    // Any other error ends the input, as the closing of a terminal does.
    if (error instanceof LineTooLongError) streams.stderr(`Cannot read standard input: ${error.message}\n`);
  }
}
