import { connectStream, serviceAddress } from "@corosync/ipc";
import { defaultSocketDirectory, START_THE_DAEMON } from "@corosync/ipc/internal";
import { abortable, soleConnection } from "@corosync/service";
import { checkOptions, STRING } from "@corosync/support";
import { CpgGroup, JOIN_OPTIONS } from "./cpg-group.ts";
import type { JoinOptions } from "./group-options.ts";
import type { GroupName } from "./queries.ts";

/**
 * Joins a group as this process, on a connection of its own to the local daemon. Unlike `connect()` of
 * `@corosync/client`, it does not reconnect.
 *
 * @param options `pid` defaults to that of this process. `socketDirectory` is the daemon's `system.ipc_socket_dir`;
 *   default: `COROSYNC_SOCKET_DIR`, if set
 * @throws CsError CS_ERR_LIBRARY when no daemon listens, or an error of `CpgGroup.join`
 */
export async function joinGroup(
  name: GroupName,
  options: Partial<JoinOptions> & { readonly socketDirectory?: string } = {},
): Promise<CpgGroup> {
  // Otherwise a misspelled socketDirectory would look like a missing daemon.
  checkOptions(options, { socketDirectory: STRING, ...JOIN_OPTIONS });
  const { socketDirectory = defaultSocketDirectory(), ...joinOptions } = options;
  const { signal } = options;
  const connection = await connectStream({
    address: serviceAddress("cpg", socketDirectory),
    startAdvice: START_THE_DAEMON,
    ...(signal && { signal }),
  });
  try {
    return await CpgGroup.join(soleConnection(connection), name, {
      ...joinOptions,
      pid: options.pid ?? process.pid,
    });
  } catch (error) {
    await abortable(connection.close(), signal);
    throw error;
  }
}
