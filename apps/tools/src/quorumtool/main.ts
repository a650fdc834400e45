import { disableDebugSignal } from "@corosync/support/system";
import { toolStreams } from "../tool-streams.ts";
import { quorumtoolCluster } from "./cluster-names.ts";
import { runQuorumtool } from "./corosync-quorumtool.ts";

disableDebugSignal();

/** The Corosync release that this tool reports, for scripts that check it. */
const VERSION = "3.1.7";

const streams = toolStreams();
runQuorumtool(process.argv.slice(2), {
  ...streams,
  now: () => new Date(),
  version: VERSION,
  connect: () => {
    streams.waitFor("the daemon");
    return quorumtoolCluster(async (address, port) => {
      streams.waitFor(`the name of ${address}`);
      const { lookupService } = await import("node:dns/promises");
      return lookupService(address, port);
    });
  },
}).then((exitCode) => {
  process.exitCode = exitCode;
  streams.waitFor(null);
});
