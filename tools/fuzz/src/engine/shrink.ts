import { leaveOut } from "@corosync/simulator/leave-out";

/** The maximum number of candidates to try. */
const ATTEMPTS = 2000;

/** Shortens an input and zeroes its bytes for as long as `isSame` says that it still has the same effect. */
export async function shrink(input: Uint8Array, isSame: (input: Uint8Array) => boolean): Promise<Uint8Array> {
  let attempts = 0;
  const mayAsk = () => attempts < ATTEMPTS;
  const ask = (candidate: Uint8Array) => mayAsk() && ++attempts > 0 && isSame(candidate);
  const short = await leaveOut([...input], (bytes) => ask(Uint8Array.from(bytes)), mayAsk);
  const best = Uint8Array.from(short);
  for (const [at, byte] of short.entries()) {
    best[at] = 0;
    if (byte !== 0 && !ask(best.slice())) best[at] = byte;
  }
  return best;
}
