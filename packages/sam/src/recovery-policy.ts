/** The policy that decides what the supervisor does when the supervised process fails (spec services 10.1). */
export interface RecoveryPolicy {
  /** The reaction to a failure. With `quit`, the supervisor ends too. With `restart`, it starts the program again. */
  readonly recovery: "quit" | "restart";
  /**
   * If true, the supervised process can start its health checks only while this node has quorum, and is stopped when
   * quorum is lost.
   */
  readonly quorum: boolean;
  /** If true, the program's state is published in the daemon's configuration map, under `resources.process.`. */
  readonly cmap: boolean;
}

const QUIT = 1;
const RESTART = 2;
const QUORUM = 0x08;
const CMAP = 0x10;

/** Returns the `sam_recovery_policy_t` value of a policy. */
export function policyNumber({ recovery, quorum, cmap }: RecoveryPolicy): number {
  let number = recovery === "quit" ? QUIT : RESTART;
  if (quorum) number |= QUORUM;
  if (cmap) number |= CMAP;
  return number;
}

/** Returns the policy with this number, or null if the number is invalid. */
export function policyOfNumber(number: number): RecoveryPolicy | null {
  const recovery = number & ~(QUORUM | CMAP);
  if (recovery !== QUIT && recovery !== RESTART) return null;
  return {
    recovery: recovery === QUIT ? "quit" : "restart",
    quorum: (number & QUORUM) !== 0,
    cmap: (number & CMAP) !== 0,
  };
}
