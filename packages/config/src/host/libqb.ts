import { stat } from "node:fs/promises";
import { join } from "node:path";
import type { ReadonlyConfigMap } from "../config-map.ts";
import type { StartFault } from "../findings/finding.ts";

const KEY = "system.ipc_socket_dir";
const SETTING = "/etc/libqb/force-filesystem-sockets";

/**
 * Warns if C programs look for socket files that the daemon does not create (spec ipc 2.2). It cannot follow libqb's
 * setting by itself, because the directory is compiled into that library.
 * @param root the directory that holds `etc`
 */
export async function libqbWarnings(map: ReadonlyConfigMap, root = "/"): Promise<readonly StartFault[]> {
  if (map.get(KEY) !== undefined || (await stat(join(root, SETTING)).catch(() => null)) === null) return [];
  return [
    {
      severity: "warning",
      key: KEY,
      position: undefined,
      text: `this version does not use ${SETTING}, so C programs such as Pacemaker cannot connect`,
      reason: `Set ${KEY} to libqb's socket directory, which is /tmp on Debian 12 and usually /var/run elsewhere, and COROSYNC_SOCKET_DIR for the tools. Alternatively, remove ${SETTING} while the node's cluster software is stopped.`,
      suggestion: null,
    },
  ];
}
