import { CodecError, i32, struct, u32, u64Bits } from "@corosync/codec";

/** Request ids. In `acquire`, `flag` 1 means wait. In the answer to `status`, `flag` 1 means the lock is held. */
export const REQUEST = { acquire: 0, release: 1, status: 2, renew: 3 } as const;
/** Events about a request. A request that does not wait and gets no lock is lost at once. */
export const EVENT = { granted: 0, lost: 1, renewed: 2 } as const;
/**
 * Ring message ids. In `state`, `flag` 1 means quorate, `ticket` is the last ring that granted locks and `token` the
 * highest token. In `renew`, `flag` 1 means that the lease has not begun yet.
 */
export const MESSAGE = { acquire: 0, release: 1, claim: 2, state: 3, renew: 4, confirm: 5 } as const;

/** The layout of every request, answer, event and message. The lock's name follows in up to 255 bytes of UTF-8. */
const layout = struct("lock message", 64, {
  id: [0, i32],
  size: [8, i32],
  /** The connection that made the request. Only ring messages use it; answers and events have their header here. */
  client: [16, u32],
  /**
   * The request number, or a node id in some answers. A client must not reuse a number, or it might receive events for
   * an earlier request.
   */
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
  /** The length of the lease. In `confirm` and `renewed`, how long an earlier lease may still last; 0 confirms. */
  durationMs: [56, u32],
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

export function encode(fields: Partial<LockMessage>): Uint8Array {
  const name = new TextEncoder().encode(fields.name);
  const zeros = { id: 0, client: 0, durationMs: 0, number: 0, flag: 0, ring: 0n, ticket: 0n, token: 0n };
  const bytes = layout.encode({ ...zeros, ...fields, size: layout.size + name.length }, name.length);
  bytes.set(name, layout.size);
  return bytes;
}
