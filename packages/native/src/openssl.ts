import { koffi } from "./loaded-koffi.ts";

/** A cipher in CBC mode that either encrypts or decrypts, and works on a buffer at a fixed address. */
export interface ChainedCipher {
  /**
   * Encrypts or decrypts `length` bytes at offset `at` of the buffer, in place. The length must be a multiple of the
   * block size. The last ciphertext block of each call is the IV of the next call.
   */
  update(at: number, length: number): void;
  /** Frees the OpenSSL context and overwrites its key. Using the object afterwards throws an error. */
  free(): void;
}

/** Computes HMACs with one key, over ranges of the buffer that was passed to `Openssl.hmac`. */
export interface KeyedDigest {
  /** Computes the HMAC of `length` bytes at offset `at` of the buffer, and writes it to the start of `digest`. */
  digest(at: number, length: number, digest: Uint8Array): void;
  /** Frees the OpenSSL context and overwrites its key. Using the object afterwards throws an error. */
  free(): void;
}

/**
 * Direct calls to Node's own OpenSSL on a single buffer. node:crypto offers the same operations, but creates objects
 * and copies for each call, which cost more than processing a packet.
 */
export interface Openssl {
  /**
   * Creates a cipher in CBC mode, without padding, whose first IV is zero.
   * @param cipher OpenSSL's name of the cipher, such as "aes-256-cbc"
   * @param memory the bytes that the cipher works on. The array must be longer than 64 bytes, and have its own
   *   ArrayBuffer.
   * @throws Error if OpenSSL does not offer the cipher
   */
  cbc(cipher: string, key: Uint8Array, encrypts: boolean, memory: Uint8Array): ChainedCipher;
  /**
   * Creates an HMAC that authenticates ranges of `memory`.
   * @throws Error if OpenSSL does not offer the hash
   */
  hmac(hash: string, key: Uint8Array, memory: Uint8Array): KeyedDigest;
}

const DIGEST_BYTES_MAX = 64;
const POINTER = "uintptr_t";
const BYTES = "void *";
const LENGTH = "size_t";

/** Returns null if Node does not export its OpenSSL, or uses a different library. */
export function nodeOpenssl(library: ReturnType<typeof koffi.load>): Openssl | null {
  try {
    return opensslOf(library);
  } catch {
    return null;
  }
}

function opensslOf(library: ReturnType<typeof koffi.load>): Openssl {
  const findCipher = library.func("EVP_get_cipherbyname", POINTER, ["str"]);
  const newCipher = library.func("EVP_CIPHER_CTX_new", POINTER, []);
  const freeCipher = library.func("EVP_CIPHER_CTX_free", "void", [POINTER]);
  const startCipher = library.func("EVP_CipherInit_ex", "int", [
    POINTER,
    POINTER,
    POINTER,
    BYTES,
    BYTES,
    "int",
  ]);
  const setPadding = library.func("EVP_CIPHER_CTX_set_padding", "int", [POINTER, "int"]);
  const runCipher = library.func("EVP_Cipher", "int", [POINTER, POINTER, POINTER, "uint"]);
  const findHash = library.func("EVP_get_digestbyname", POINTER, ["str"]);
  const newHmac = library.func("HMAC_CTX_new", POINTER, []);
  const freeHmac = library.func("HMAC_CTX_free", "void", [POINTER]);
  const keyHmac = library.func("HMAC_Init_ex", "int", [POINTER, BYTES, "int", POINTER, POINTER]);
  const addToHmac = library.func("HMAC_Update", "int", [POINTER, POINTER, LENGTH]);
  const finishHmac = library.func("HMAC_Final", "int", [POINTER, POINTER, POINTER]);

  return {
    cbc(name, key, encrypts, memory) {
      const cipher = Number(findCipher(name));
      const context = new Context(Number(newCipher()), freeCipher, memory);
      const start = new Uint8Array(16);
      if (cipher === 0 || startCipher(context.address, cipher, 0, key, start, encrypts ? 1 : 0) !== 1) {
        context.free();
        throw new Error(`OpenSSL has no cipher ${name}`);
      }
      setPadding(context.address, 0);
      return {
        update(at, length) {
          const address = context.addressOf(at, length);
          if (runCipher(context.address, address, address, length) < 0) throw new Error(`${name} failed`);
        },
        free: () => context.free(),
      };
    },

    hmac(name, key, memory) {
      const hash = Number(findHash(name));
      const context = new Context(Number(newHmac()), freeHmac, memory);
      if (hash === 0 || keyHmac(context.address, key, key.length, hash, 0) !== 1) {
        context.free();
        throw new Error(`OpenSSL has no hash ${name}`);
      }
      const result = new Uint8Array(new ArrayBuffer(DIGEST_BYTES_MAX));
      const resultAddress = Number(koffi.address(result));
      return {
        digest(at, length, digest) {
          const address = context.addressOf(at, length);
          // Without a key, HMAC_Init_ex resets the context and keeps the existing key.
          const done =
            keyHmac(context.address, null, 0, 0, 0) === 1 &&
            addToHmac(context.address, address, length) === 1 &&
            finishHmac(context.address, resultAddress, 0) === 1;
          if (!done) throw new Error(`HMAC of ${name} failed`);
          for (let i = 0; i < digest.length && i < DIGEST_BYTES_MAX; i++) digest[i] = result[i]!;
        },
        free: () => context.free(),
      };
    },
  };
}

/** Frees the contexts whose owners have dropped them without calling `free`. */
const DROPPED_CONTEXTS = new FinalizationRegistry<() => void>((free) => free());

/** A context of OpenSSL, and the memory that it may touch. Addresses are numbers below 2^53. */
class Context {
  readonly #memory: Uint8Array;
  readonly #memoryAddress: number;
  readonly #free: (address: number) => void;
  #address: number;

  constructor(address: number, free: (address: number) => void, memory: Uint8Array) {
    this.#address = address;
    this.#free = free;
    this.#memory = memory;
    this.#memoryAddress = Number(koffi.address(memory));
    DROPPED_CONTEXTS.register(this, free.bind(null, address), this);
  }

  get address(): number {
    if (this.#address === 0)
      throw new Error("the OpenSSL context cannot be used, because its key has been overwritten");
    return this.#address;
  }

  /** @throws RangeError when the range is outside the memory */
  addressOf(at: number, length: number): number {
    if (!(at >= 0 && length >= 0 && at + length <= this.#memory.length))
      throw new RangeError(
        `${length} bytes at offset ${at} exceed the buffer of ${this.#memory.length} bytes`,
      );
    return this.#memoryAddress + at;
  }

  free(): void {
    DROPPED_CONTEXTS.unregister(this);
    if (this.#address !== 0) this.#free(this.#address);
    this.#address = 0;
  }
}
