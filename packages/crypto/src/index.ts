export { Authkey, AuthkeyError, authkeyFromBytes, type FillRandom, generateAuthkey } from "./authkey.ts";
export { type CipherName, CipherSuiteError, type HashName } from "./envelope/cipher-suite.ts";
export type { CryptoLibrary } from "./envelope/crypto-library.ts";
export type { AuthenticatedOptions, EnvelopeOptions, PacketFormat } from "./envelope/envelope-options.ts";
export { createEnvelope } from "./envelope/openssl-envelope.ts";
export type { Envelope, PacketEnvelope, PacketLabel } from "./envelope/packet-envelope.ts";
export { DecryptionError, OpenFailure } from "./envelope/packet-envelope.ts";
export { createPortableEnvelope } from "./envelope/portable-envelope.ts";
