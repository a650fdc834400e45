// Where the kernel does not report a client's user, the client proves it by creating a directory (spec ipc 10.5).
import type { PeerCredentials } from "./connection.ts";

/** The server's check of a client's identity. */
export interface IdentityCheck {
  /** 16 random bytes that name the directory a client has to own. */
  challenge(): Uint8Array;
  /** Removes the directory and returns its owner, or null if there is no such directory. */
  owner(challenge: Uint8Array): Promise<PeerCredentials | null>;
}

/** Proves a client's identity. Neither call fails: a client that cannot create a proof continues without one. */
export interface IdentityProof {
  create(challenge: Uint8Array): Promise<void>;
  remove(): Promise<void>;
}
