import { connect } from "@corosync/client";
import { disableDebugSignal } from "@corosync/support/system";
import { toolStreams } from "../tool-streams.ts";
import { runCpgtool } from "./corosync-cpgtool.ts";

disableDebugSignal();

const streams = toolStreams();
runCpgtool(process.argv.slice(2), {
  ...streams,
  connect: () => {
    streams.waitFor("the daemon");
    return connect({ waitUntilReady: false });
  },
}).then((exitCode) => {
  process.exitCode = exitCode;
  streams.waitFor(null);
});
