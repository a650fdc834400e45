// A separate entry point, so that a program whose node runs in a worker can import this class without loading the ring.

/** The ring sequence could not be read from or written to stable storage; the process must end with exit code 21. */
export class RingIdFileError extends Error {
  override readonly name = "RingIdFileError";
}
