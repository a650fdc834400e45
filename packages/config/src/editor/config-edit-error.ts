/** An edit of corosync.conf that cannot be made. */
export class ConfigEditError extends Error {
  override readonly name = "ConfigEditError";

  /** @param code `name-taken` if a new node has the name of a listed one */
  constructor(
    readonly code: "invalid" | "name-taken",
    message: string,
  ) {
    super(message);
  }
}
