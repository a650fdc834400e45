import { readFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { connect } from "@corosync/client";
import { disableDebugSignal, forEachLine } from "@corosync/support/system";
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
  readFile: async (path) => readFileSync(path),
  readStdin: () => buffer(process.stdin),
  quit: () => {
    streams.waitFor(null);
    const asked = new AbortController();
    readsInput = true;
    void forEachLine(process.stdin, (line) => {
      if (line.startsWith("q")) asked.abort();
    }).then(() => asked.abort());
    return asked.signal;
  },
}).then((exitCode) => {
  process.exitCode = exitCode;
  streams.waitFor(null);
  if (readsInput) process.stdin.destroy();
});
