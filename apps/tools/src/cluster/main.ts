import { systemSearchPath } from "@corosync/host-network";
import { disableDebugSignal } from "@corosync/support/system";
import { toolStreams } from "../tool-streams.ts";
import { runCluster } from "./corosync-cluster.ts";

disableDebugSignal();
process.env["PATH"] = systemSearchPath();

const args = process.argv.slice(2);
// The title replaces the command line, which every user can read and which may hold a token.
process.title = "corosync-cluster";
runCluster(args, toolStreams()).then((exitCode) => {
  process.exitCode = exitCode;
});
