// This module is a separate entry point, so that a program can import the class without loading the executive.

/** The error that is thrown when a service refuses to start. `message` is the reason that the service gave. */
export class ServiceLoadError extends Error {
  override readonly name = "ServiceLoadError";

  /** @param service the name of the service's engine, such as `corosync_cpg` */
  constructor(
    readonly service: string,
    cause: unknown,
  ) {
    super(cause instanceof Error ? cause.message : String(cause), { cause });
  }
}
