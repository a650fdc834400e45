import { minimize } from "@corosync/simulator/minimize";

/** The maximum number of candidates to try. */
const ATTEMPTS = 2000;

/** Shortens an input and zeroes its bytes for as long as `isSame` says that it still has the same effect. */
export async function shrink(input: Uint8Array, isSame: (input: Uint8Array) => boolean): Promise<Uint8Array> {
  let attempts = 0;
  const mayTry = () => attempts < ATTEMPTS;
  const attempt = (candidate: Uint8Array) => mayTry() && ++attempts > 0 && isSame(candidate);
  const short = await minimize([...input], (bytes) => attempt(Uint8Array.from(bytes)), mayTry);
  const best = Uint8Array.from(short);
  for (const [at, byte] of short.entries()) {
    best[at] = 0;
    if (byte !== 0 && !attempt(best.slice())) best[at] = byte;
  }
  return best;
}
