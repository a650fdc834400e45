import { readFileSync } from "node:fs";

/** A message as the C daemon and its library exchanged it. */
export interface RecordedMessage {
  readonly dir?: "request" | "response" | "event";
  readonly message: string;
  readonly hex: string;
  /** The same bytes with all padding set to zero. */
  readonly canonical_hex?: string;
  readonly decoded: Record<string, unknown> & { readonly error?: number };
  /** The set it was recorded in. */
  readonly set: string;
}

function read(name: string) {
  return JSON.parse(readFileSync(new URL(`vectors/${name}`, import.meta.url), "utf8"));
}

/** Everything that was recorded between clients and C's cfg service. */
export function ipcMessages(): RecordedMessage[] {
  const { sets } = read("ipc-cfg.json") as { sets: { name: string; messages: RecordedMessage[] }[] };
  return sets.flatMap(({ name, messages }) => messages.map((message) => ({ ...message, set: name })));
}

/** Everything of cfg that was recorded on C's ring. */
export function ringMessages(): RecordedMessage[] {
  return (read("exec-ring-cfg.json") as { messages: RecordedMessage[] }).messages;
}

/** The raw bytes, and those that an encoder has to produce. */
export function bytesOf({ hex, canonical_hex }: RecordedMessage): { raw: Uint8Array; canonical: string } {
  return { raw: Uint8Array.from(Buffer.from(hex, "hex")), canonical: canonical_hex ?? hex };
}

export const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
