export {
  Authkey,
  AuthkeyError,
  authkeyFromBytes,
  authkeyFromConfig,
  DEFAULT_AUTHKEY_BYTES,
  type FillRandom,
  generateAuthkey,
  MAX_AUTHKEY_BYTES,
  MIN_AUTHKEY_BYTES,
} from "./authkey.ts";
export { BARE_ENVELOPE } from "./envelope/bare-envelope.ts";
export { ChangingEnvelope } from "./envelope/changing-envelope.ts";
export {
  CIPHER_NAMES,
  type CipherName,
  CipherSuiteError,
  HASH_NAMES,
  type HashName,
} from "./envelope/cipher-suite.ts";
export type { EnvelopeOptions, PacketFormat } from "./envelope/envelope-options.ts";
export { openFailureReason } from "./envelope/open-failure-reason.ts";
export type { OpensslCalls, OpensslCipher, OpensslHmac } from "./envelope/openssl-calls.ts";
export { createEnvelope } from "./envelope/openssl-envelope.ts";
export { OpenFailure, type PacketEnvelope } from "./envelope/packet-envelope.ts";
export { createPortableEnvelope } from "./envelope/portable-envelope.ts";
export { suiteFingerprint } from "./envelope/suite-fingerprint.ts";
export { fillSystemRandom } from "./system-random.ts";
