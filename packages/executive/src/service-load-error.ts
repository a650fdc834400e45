// This module is a separate entry point, so that a program can import the class without loading the executive.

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
