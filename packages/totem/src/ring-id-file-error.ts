// An entry of its own, so that a program can have this class without loading what only its node's thread needs.

/** The ring sequence could not be read from or written to stable storage; the process must end with exit code 21. */
export class RingIdFileError extends Error {
  override readonly name = "RingIdFileError";
}
