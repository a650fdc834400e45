/** A node accepts a corosync.conf or a key from another node only if its own file has this setting. */
export const ACCEPT_REMOTE_CONFIG = "accept_remote_config: yes";

/** Says that nodes lack the setting, and how to add it. */
export function notAcceptedText(names: readonly string[]): string {
  return (
    `system.accept_remote_config is not enabled on ${names.join(", ")}, so corosync-cluster may not replace corosync.conf or the key there. ` +
    `Add "${ACCEPT_REMOTE_CONFIG}" to the system section of corosync.conf, so that all nodes have the same file, and run "corosync-cfgtool -R".`
  );
}
