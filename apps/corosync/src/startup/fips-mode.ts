import { readFileSync } from "node:fs";

/** Returns the warning for a host in FIPS mode, where C Corosync encrypts with a validated library, or else null. */
export function fipsWarning(): { readonly text: string; readonly reason: string } | null {
  try {
    if (readFileSync("/proc/sys/crypto/fips_enabled", "latin1").trim() !== "1") return null;
  } catch {
    // A kernel without FIPS support has no such file.
    return null;
  }
  return {
    text: "this host is in FIPS mode, but this daemon's encryption is not FIPS-validated",
    reason:
      "The Node.js in this daemon's packages includes its own OpenSSL, which is not the host's validated module. Where validated cryptography is required, run the distribution's Corosync.",
  };
}
