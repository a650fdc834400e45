import { setTimeout } from "node:timers/promises";
import { connect } from "@corosync/client";
import { disableDebugSignal } from "@corosync/support/system";
import { toolStreams } from "../tool-streams.ts";
import { runCfgtool } from "./corosync-cfgtool.ts";

disableDebugSignal();

const streams = toolStreams();
runCfgtool(process.argv.slice(2), {
  ...streams,
  connect: () => {
    streams.waitFor("the daemon");
    return connect({ waitUntilReady: false, services: ["cfg"] });
  },
  pause: (ms) => setTimeout(ms),
}).then((exitCode) => {
  process.exitCode = exitCode;
  streams.waitFor(null);
});
