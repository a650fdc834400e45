import { hkdfSync } from "node:crypto";
import { describe, expect, it } from "vitest";
import { OpenFailure, type PacketEnvelope } from "./envelope/packet-envelope.ts";
import { checkSecrets, secretDigests, secretEnvelope } from "./secret.ts";

const NEW = "n".repeat(32);
const OLD = "o".repeat(32);
const OTHER = "x".repeat(32);
const PLAIN_BYTES = 5;

/** Sends a packet, and returns the result of opening it. */
function send(from: PacketEnvelope, to: PacketEnvelope): number {
  const sealed = new Uint8Array(from.sealedLength(PLAIN_BYTES));
  from.seal(new Uint8Array(PLAIN_BYTES), 0, PLAIN_BYTES, sealed, 0);
  return to.open(sealed, 0, sealed.length, new Uint8Array(100), 0);
}

describe("a list of secrets", () => {
  it.each([
    { how: "in two rounds", rounds: [[NEW, OLD], [NEW]] },
    {
      how: "in three rounds, of which the first only adds the new one",
      rounds: [[OLD, NEW], [NEW, OLD], [NEW]],
    },
    { how: "and takes the change back", rounds: [[NEW, OLD], [OLD]] },
  ])("changes the secret $how, while all instances hear each other", ({ rounds }) => {
    const instances = [0, 1, 2].map(() => secretEnvelope([OLD]));
    const exchange = () => instances.flatMap((from) => instances.map((to) => send(from, to)));
    for (const secrets of rounds) {
      for (const restarted of instances.keys()) {
        instances[restarted] = secretEnvelope(secrets);
        // Packets may be refused until all have switched secrets. A ring retransmits, so only the second exchange counts.
        exchange();
        expect(new Set(exchange())).toEqual(new Set([PLAIN_BYTES]));
      }
    }
  });

  it("does not return to the old secret once it has heard the new one", () => {
    const both = secretEnvelope([NEW, OLD]);
    expect(send(secretEnvelope([NEW]), both)).toBe(PLAIN_BYTES);
    expect(send(secretEnvelope([OLD]), both)).toBe(PLAIN_BYTES);
    expect(send(both, secretEnvelope([OLD]))).toBe(OpenFailure.InvalidDigest);
  });

  it("refuses a packet sealed with a secret that it lacks", () => {
    const sender = secretEnvelope([OTHER]);
    const receiver = secretEnvelope([NEW, OLD]);
    expect(send(sender, receiver)).toBe(OpenFailure.InvalidDigest);
  });

  it("is checked entry by entry", () => {
    expect(checkSecrets([`${NEW}\n`, OLD], false)).toEqual([NEW, OLD]);
    expect(() => checkSecrets([NEW, "short"], false)).toThrow("secret[1]: has 5 characters");
    expect(() => checkSecrets([undefined, OLD], false)).toThrow("secret[0]: must be a string");
  });

  it("must have no lone surrogate, because different secrets would give the same key", () => {
    expect(() => checkSecrets([NEW, `${OLD}\ud83d`], false)).toThrow("secret[1]: contains a lone surrogate");
  });

  it("must not be empty", () => {
    expect(() => checkSecrets([], false)).toThrow("secret: is missing");
  });

  it("cannot be combined with insecure", () => {
    expect(() => checkSecrets([NEW], true)).toThrow("cannot be combined");
  });
});

describe("the digests of secrets", () => {
  it("never change, because files are named after them, and are not derived like the key", () => {
    const digest = (secret: string) =>
      Buffer.from(hkdfSync("sha256", secret, "", "corosync embedded cluster identity", 8)).toString("hex");
    expect(secretDigests([NEW, OLD])).toEqual([digest(NEW), digest(OLD)]);
  });

  it("do not exist with insecure", () => {
    expect(secretDigests(checkSecrets(undefined, true))).toEqual([]);
  });
});
