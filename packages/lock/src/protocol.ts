import { CodecError, i32, struct, u32, u64Bits } from "@corosync/codec";

/** Request ids. In `acquire`, `flag` 1 means wait. In the answer to `status`, `flag` 1 means the lock is held. */
export const REQUEST = { acquire: 0, release: 1, status: 2, renew: 3 } as const;
/** A request that does not wait and gets no lock is `lost` with token 0. A client answers `due` with `renew`. */
export const EVENT = { granted: 0, lost: 1, renewed: 2, due: 3 } as const;
/**
 * Ring message ids. In `state`, `flag` 1 means quorate, `ticket` is the last ring that granted locks and `token` the
 * highest token. In `confirm`, `number` is the node that sent `renew`.
 */
export const MESSAGE = { acquire: 0, release: 1, claim: 2, state: 3, renew: 4, confirm: 5, lease: 6 };
/** The limit on claims in a ring, far above normal use. A claim beyond it is lost at once. */
export const CLAIMS_MAX = 100_000;

/** The layout of every request, answer, event and message. The lock's name follows in up to 255 bytes of UTF-8. */
const layout = struct("lock message", 64, {
  id: [0, i32],
  size: [8, i32],
  /** The connection that made the request. Only ring messages use it; answers and events have their header here. */
  client: [16, u32],
  /** In `state`, 1 if the sender has been in a ring that granted locks, and no member has left since. */
  isIntact: [20, u32],
  /** The request number, or a node id. A client that reuses a number might receive events for an earlier request. */
  number: [24, u32],
  flag: [28, u32],
  /** The sequence of the ring that a claim or state is meant for. */
  ring: [32, u64Bits],
  /**
   * The position of a request in its queue; in the answer to `status`, the number of waiting requests; in a renewal,
   * the time on the client's clock at which it asked.
   */
  ticket: [40, u64Bits],
  /** The fencing token, or 0 while the request waits. */
  token: [48, u64Bits],
  /** The length of a lease; in `claim` and `lease`, what is left of it. */
  durationMs: [56, u32],
  /** In `state`, for how long the sender is sure that no lease has been forgotten. */
  knownForMs: [60, u32],
});

/** @throws CodecError if the message is too short, its name is too long, or its token is 2^63 or more */
export function decode(bytes: Uint8Array) {
  const name = bytes.subarray(layout.size);
  if (name.length > 255) throw new CodecError("lock message", "name", `${name.length} bytes`);
  const fields = layout.decode(bytes);
  if (fields.token >> 63n !== 0n) throw new CodecError("lock message", "token", `${fields.token}`);
  return { ...fields, name: new TextDecoder().decode(name) };
}

export type LockMessage = ReturnType<typeof decode>;
/** A lock request that the ring has delivered. */
export type Claim = LockMessage & { readonly nodeId: number };
const ZEROS = layout.decode(new Uint8Array(layout.size));

export function encode(fields: Partial<LockMessage>): Uint8Array {
  const name = new TextEncoder().encode(fields.name);
  const bytes = layout.encode({ ...ZEROS, ...fields, size: layout.size + name.length }, name.length);
  bytes.set(name, layout.size);
  return bytes;
}
