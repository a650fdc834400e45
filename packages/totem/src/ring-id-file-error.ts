// A separate entry point, so that a program whose node runs in a worker can import this class without loading the ring.

/**
 * Thrown when the file that stores the ring sequence number cannot be created or written. The ring cannot run without
 * that file, and the daemon exits with status 21.
 */
export class RingIdFileError extends Error {
  override readonly name = "RingIdFileError";
}
