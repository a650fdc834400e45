/**
 * Thrown when a node's own state is inconsistent, which indicates a bug in this software. This error never reports bad
 * input, so code that catches errors from bad input must rethrow it. A node that stops is safer than a node that
 * continues with corrupt state.
 */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/**
 * Throws an `InvariantError`. Call it after the check, so that the message is built only on failure. No input from a
 * peer or a client, however hostile, may be able to make the check fail.
 *
 * @example
 * ```ts
 * import { invariantViolated } from "@corosync/support";
 *
 * function checkAru(aru: number, next: number): void {
 *   if (next < aru) invariantViolated(`aru moves back from ${aru} to ${next}`);
 * }
 * ```
 */
export function invariantViolated(message: string): never {
  throw new InvariantError(`invariant violated: ${message}`);
}
