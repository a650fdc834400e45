// For the other packages of this project. Any release may change these.

export {
  authkeyFromConfig,
  DEFAULT_AUTHKEY_BYTES,
  MAX_AUTHKEY_BYTES,
  MIN_AUTHKEY_BYTES,
} from "./authkey.ts";
export { BARE_ENVELOPE } from "./envelope/bare-envelope.ts";
export { ChangingEnvelope } from "./envelope/changing-envelope.ts";
export { CIPHER_NAMES, HASH_NAMES } from "./envelope/cipher-suite.ts";
export { isCorosync2Message } from "./envelope/corosync-2-message.ts";
export { CRYPTO_LIBRARIES } from "./envelope/crypto-library.ts";
export { openFailureReason } from "./envelope/open-failure-reason.ts";
export { isOpenFailure } from "./envelope/packet-envelope.ts";
export { suiteFingerprint } from "./envelope/suite-fingerprint.ts";
export { withoutLabels } from "./envelope/without-labels.ts";
export { type KeyFlaw, keyFlaw } from "./key-flaw.ts";
export { encryptAuthkey, KeyRecipient } from "./key-transfer.ts";
export { NONCE_BYTES } from "./replay/challenge-nonces.ts";
export { CounterWindow } from "./replay/counter-window.ts";
export { MESSAGE_LANE } from "./replay/guarded-peer.ts";
export { ReceivedLabel } from "./replay/received-label.ts";
export { ALL_RECEIVERS, RECEIPT_BYTES, ReplayGuard, type Verdict } from "./replay/replay-guard.ts";
export { checkSecrets, secretDigests, secretEnvelope } from "./secret.ts";
export { fillSystemRandom } from "./system-random.ts";
