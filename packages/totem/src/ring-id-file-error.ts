// A separate entry point, so that a program whose node runs in a worker can import this class without loading the ring.

/** The file of the ring sequence could not be created or written, so the ring cannot run. The daemon exits with 21. */
export class RingIdFileError extends Error {
  override readonly name = "RingIdFileError";
}
