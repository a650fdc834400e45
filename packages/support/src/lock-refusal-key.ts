/**
 * The key of the configuration map that says why this node's ring grants no locks. The lock service keeps it for as long
 * as that lasts. Health checks and the doctor read it, and do not depend on the lock package.
 */
export const LOCK_REFUSAL_KEY = "runtime.lock.reason";
