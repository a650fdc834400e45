import { abortable, soleConnection } from "@corosync/engine";
import { connectStream, serviceAddress } from "@corosync/ipc";
import { defaultSocketDirectory, START_THE_DAEMON } from "@corosync/ipc/internal";
import { checkOptions, STRING } from "@corosync/support";
import { CpgGroup, JOIN_OPTIONS } from "./cpg-group.ts";
import type { JoinOptions } from "./group-options.ts";
import type { GroupName } from "./queries.ts";

/**
 * Joins a process group through a dedicated connection to the local daemon. Resolves when this process is a member.
 *
 * The group does not reconnect if the daemon is lost. For that, use `connect()` of `@corosync/client`.
 *
 * @example
 * ```ts
 * import { joinGroup } from "@corosync/cpg";
 *
 * const group = await joinGroup("orders");
 * await group.multicast(Buffer.from("order 42 is paid"));
 * for await (const event of group) {
 *   if (event.type !== "message") continue;
 *   console.log(`node ${event.nodeId}: ${Buffer.from(event.data)}`);
 *   break;
 * }
 * await group.close();
 * ```
 *
 * @param options `pid` defaults to the id of this process. `socketDirectory` is the daemon's `system.ipc_socket_dir`,
 *   and defaults to the environment variable `COROSYNC_SOCKET_DIR` if that is set.
 * @throws CsError CS_ERR_LIBRARY if no daemon is listening, or any error of `CpgGroup.join`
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
