/**
 * Node's permission model disables fsync and fdatasync, with an error that does not say what to do.
 * @throws Error with the code ERR_ACCESS_DENIED if this thread runs under the permission model
 */
export function checkSyncIsAllowed(): void {
  if (process.permission === undefined) return;
  const message =
    "Node's option --permission forbids flushing files to disk, whatever else is allowed, and Corosync needs that for its state. Start the program without --permission.";
  throw Object.assign(new Error(message), { code: "ERR_ACCESS_DENIED" });
}
