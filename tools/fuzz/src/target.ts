import { CodecError } from "@corosync/codec";
import type { SeededRandom } from "@corosync/simulator/seeded-random";

/** A number inside an input that means something to the code under test: a count, a length, a sequence. */
export interface InputField {
  readonly at: number;
  /** 1, 2, 4 or 8, little-endian. */
  readonly bytes: number;
}

/** Code that reads bytes, together with the invariants that must hold for any input. */
export interface Target {
  readonly name: string;
  /** The target's relative share of a run's time. The default is 1. */
  readonly weight?: number;
  /** Path prefixes of the files that this target should cover. */
  readonly covers: readonly string[];
  /** Valid inputs to begin with. */
  readonly seeds: readonly Uint8Array[];
  /** Values worth putting into fields: ids and sequences that the code under test has itself. */
  readonly values?: readonly number[];
  /** Locates the fields of an input. Without it, mutations treat the input as plain bytes. */
  fields?(input: Uint8Array): readonly InputField[];
  /** Applies a mutation specific to this target, or returns null to use the general ones. */
  mutate?(input: Uint8Array, other: Uint8Array, random: SeededRandom): Uint8Array | null;
  /** Runs one input, deterministically. @throws when an invariant is broken */
  run(input: Uint8Array): void;
}

/** An input broke an invariant. Any other exception out of `Target.run` is as bad. */
export class CheckFailure extends Error {
  override readonly name = "CheckFailure";
}

export function check(condition: boolean, what: string): asserts condition {
  if (!condition) throw new CheckFailure(what);
}

/** Checks that a decoder throws nothing but a `CodecError` that names structure and field. */
export function onlyCodecErrors(decode: () => void): void {
  try {
    decode();
  } catch (error) {
    check(error instanceof CodecError && error.struct !== "" && error.field !== "", String(error));
  }
}
