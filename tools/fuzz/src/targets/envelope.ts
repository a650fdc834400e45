import {
  authkeyFromBytes,
  createEnvelope,
  createPortableEnvelope,
  type PacketEnvelope,
} from "@corosync/crypto";
import { CIPHER_NAMES, HASH_NAMES, openFailureReason } from "@corosync/crypto/internal";
import { check, type Target } from "../target.ts";

/** The size of the output buffer, and of the longest packet that is sealed. */
const BUFFER_BYTES = 4096;
const GUARD_BYTES = 16;

const key = authkeyFromBytes(
  Uint8Array.from({ length: 128 }, (_, i) => (i * 7 + 1) & 0xff),
  "fuzz",
);

interface Pair {
  readonly openssl: PacketEnvelope;
  /** Null for 3des, which has no portable implementation. */
  readonly portable: PacketEnvelope | null;
}

const pairs: readonly Pair[] = HASH_NAMES.filter((hash) => hash !== "none").flatMap((hash) =>
  CIPHER_NAMES.map((cipher) => {
    const options = { cipher, hash, key, fillRandom: (bytes: Uint8Array) => bytes.fill(7) };
    return {
      openssl: createEnvelope(options)!,
      portable: cipher === "3des" ? null : createPortableEnvelope(options),
    };
  }),
);

const out = new Uint8Array(BUFFER_BYTES + 2 * GUARD_BYTES);
const packet = new Uint8Array(2 * BUFFER_BYTES);

/** Opens the packet, and checks that nothing is written outside the range that the return value reports. */
function open(envelope: PacketEnvelope, length: number): number {
  out.fill(0xee);
  const output = out.subarray(0, GUARD_BYTES + BUFFER_BYTES);
  const opened = envelope.open(packet, 0, length, output, GUARD_BYTES);
  check(Number.isInteger(opened) && opened >= -7 && opened <= BUFFER_BYTES, `open returns ${opened}`);
  const written = Math.max(0, opened);
  for (let i = 0; i < GUARD_BYTES; i++) {
    check(out[i] === 0xee, "writes before its output offset");
    check(
      out[GUARD_BYTES + written + i] === 0xee,
      opened < 0 ? "writes although it fails" : "writes too much",
    );
  }
  if (opened < 0)
    check(openFailureReason(opened, packet, 0, length).length > 0, "an error has no description");
  return opened;
}

/**
 * Fuzzes the opening of envelopes. The first byte selects the suite. The second selects whether the rest is used as it
 * is, sealed, or sealed with one bit flipped.
 */
export const envelopeTarget: Target = {
  name: "envelope-open",
  covers: ["packages/crypto/dist/envelope/"],
  seeds: pairs.flatMap((_, suite) =>
    [0, 1, 2].flatMap((mode) =>
      [0, 1, 15, 16, 70, 300].map((length) =>
        Uint8Array.of(suite, mode, ...new Uint8Array(length).fill(0xfe)),
      ),
    ),
  ),
  run: (input) => {
    const { openssl, portable } = pairs[(input[0] ?? 0) % pairs.length]!;
    const mode = (input[1] ?? 0) % 3;
    const plain = input.slice(2, 2 + BUFFER_BYTES);
    let length = plain.length;
    if (mode === 0) packet.set(plain);
    else length = openssl.seal(plain, 0, plain.length, packet, 0);
    if (mode === 2) packet[(plain[0] ?? 0) % length]! ^= 1 << ((plain[1] ?? 0) & 7);
    const opened = open(openssl, length);
    if (mode === 1) {
      check(opened === plain.length, `a sealed packet of ${plain.length} bytes opens as ${opened}`);
      for (let i = 0; i < opened; i++)
        check(out[GUARD_BYTES + i] === plain[i], "decrypts to different bytes");
    } else {
      check(opened < 0, "opens a packet that was not sealed");
    }
    if (portable !== null) check(open(portable, length) === opened, "the two implementations differ");
  },
};
