// An entry of its own, so that a program can have this class without loading what only its node's thread needs.

/** A service refused to start; the message is its reason. */
export class ServiceLoadError extends Error {
  override readonly name = "ServiceLoadError";

  /** @param service engine name, e.g. `corosync_cpg` */
  constructor(
    readonly service: string,
    cause: unknown,
  ) {
    super(cause instanceof Error ? cause.message : String(cause), { cause });
  }
}
