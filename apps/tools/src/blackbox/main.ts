import { disableDebugSignal } from "@corosync/support/system";
import { toolStreams } from "../tool-streams.ts";
import { runBlackbox } from "./corosync-blackbox.ts";

disableDebugSignal();

const streams = toolStreams();
runBlackbox(process.argv.slice(2), {
  ...streams,
  signal: (pid, signal) => {
    process.kill(pid, signal);
    streams.waitFor("the daemon");
  },
  setKey: async (key, value, signal) => {
    streams.waitFor("the daemon");
    // The client is loaded only here, because it would slow down every other start of the tool.
    const { connect } = await import("@corosync/client");
    const cluster = await connect({ waitUntilReady: false, services: ["cmap"], signal });
    try {
      await cluster.cmap.set(key, "str", value, signal);
    } finally {
      await cluster.close();
    }
  },
  answerMs: 5_000,
}).then((exitCode) => {
  process.exitCode = exitCode;
  streams.waitFor(null);
});
