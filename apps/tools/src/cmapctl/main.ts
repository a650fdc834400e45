import { readFileSync } from "node:fs";
import { createInterface, type Interface } from "node:readline";
import { buffer } from "node:stream/consumers";
import { connect } from "@corosync/client";
import { disableDebugSignal } from "@corosync/support/system";
import { toolStreams } from "../tool-streams.ts";
import { connectWithRetries } from "./connect-with-retries.ts";
import { runCmapctl } from "./corosync-cmapctl.ts";

disableDebugSignal();

const streams = toolStreams();
/** Reads the user's input while changes are being tracked. */
let typed: Interface | undefined;
runCmapctl(process.argv.slice(2), {
  ...streams,
  connect: () => {
    streams.waitFor("the daemon");
    return connectWithRetries(() => connect({ waitUntilReady: false, services: ["cmap"] }));
  },
  readFile: async (path) => readFileSync(path),
  readStdin: () => buffer(process.stdin),
  quit: () => {
    streams.waitFor(null);
    const asked = new AbortController();
    const lines = createInterface({ input: process.stdin });
    typed = lines;
    lines.on("line", (line) => {
      if (line.startsWith("q")) lines.close();
    });
    lines.once("close", () => {
      asked.abort();
      process.stdin.destroy();
    });
    return asked.signal;
  },
}).then((exitCode) => {
  process.exitCode = exitCode;
  streams.waitFor(null);
  // The daemon may have ended before anybody typed "q".
  typed?.close();
});
