import { fileURLToPath } from "node:url";

/** The daemon's program, to be run by itself or with node: `node ENTRY -f -c corosync.conf`. */
export const daemonEntryPath: string = fileURLToPath(new URL("../bin/corosync.js", import.meta.url));
