/** Thrown when a requested edit of corosync.conf cannot be made. */
export class ConfigEditError extends Error {
  override readonly name = "ConfigEditError";

  /** @param code `name-taken` if a new node has the same name as a node in the nodelist, and `invalid` otherwise */
  constructor(
    readonly code: "invalid" | "name-taken",
    message: string,
  ) {
    super(message);
  }
}
