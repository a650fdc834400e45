import { fileURLToPath } from "node:url";

/**
 * The absolute path of the daemon's executable script. Run the script directly, or with Node:
 * `node PATH -f -c corosync.conf`.
 */
export const daemonEntryPath: string = fileURLToPath(new URL("../bin/corosync.js", import.meta.url));
