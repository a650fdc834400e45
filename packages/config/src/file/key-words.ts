import { LineError } from "../config-error.ts";

interface Words {
  readonly allowed: readonly string[];
  /** The error message. With `listed`, the allowed words are appended to it. */
  readonly error: string;
  readonly listed?: true;
}

const YES_NO = ["yes", "no"];

/** Keys whose words the parser checks (spec config 2.1, 2.5). */
const KEY_WORDS: ReadonlyMap<string, Words> = new Map<string, Words>([
  ["totem.ip_version", { allowed: ["ipv4", "ipv6", "ipv6-4", "ipv4-6"], error: "Invalid ip_version type" }],
  ["totem.crypto_model", { allowed: ["nss", "openssl"], error: "Invalid crypto model.", listed: true }],
  [
    "totem.crypto_cipher",
    { allowed: ["none", "aes256", "aes192", "aes128"], error: "Invalid cipher type.", listed: true },
  ],
  [
    "totem.crypto_hash",
    {
      allowed: ["none", "md5", "sha1", "sha256", "sha384", "sha512"],
      error: "Invalid hash type.",
      listed: true,
    },
  ],
  [
    "totem.knet_compression_model",
    {
      allowed: ["zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"],
      error: "Invalid compression model.",
      listed: true,
    },
  ],
  ["system.qb_ipc_type", { allowed: ["native", "shm", "socket"], error: "Invalid system.qb_ipc_type" }],
  ["system.sched_rr", { allowed: YES_NO, error: "Invalid system.sched_rr value" }],
  [
    "system.move_to_root_cgroup",
    { allowed: ["yes", "no", "auto"], error: "Invalid system.move_to_root_cgroup" },
  ],
  [
    "system.allow_knet_handle_fallback",
    { allowed: YES_NO, error: "Invalid system.allow_knet_handle_fallback" },
  ],
]);

/**
 * Checks a key that accepts only a fixed set of words.
 * @param legacyCiphers whether the transport uses the packet format of 2.x
 * @throws LineError with the C daemon's message
 */
export function checkWord(key: string, value: string, legacyCiphers: boolean): void {
  const words = KEY_WORDS.get(key);
  if (words === undefined || words.allowed.includes(value)) return;
  // 3des is valid in the packet format of 2.x, which udp and udpu use when they encrypt (spec totem 16).
  if (legacyCiphers && key === "totem.crypto_cipher" && value === "3des") return;
  // C refuses the word that its manual gives as the default (spec config 17).
  if (key === "totem.knet_compression_model" && value === "none") return;
  const { allowed, error } = words;
  const message = words.listed ? `${error} Should be ${listed(allowed)}` : error;
  throw new LineError("invalid-choice", message, { key, value, allowed });
}

function listed(words: readonly string[]): string {
  return `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`;
}
