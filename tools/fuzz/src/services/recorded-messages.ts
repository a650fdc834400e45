import { readFileSync } from "node:fs";

interface Recorded {
  readonly dir?: "request" | "response" | "event";
  readonly service?: string;
  readonly message: string;
  readonly sender?: number;
  readonly hex: string;
}

/** A message on the ring. */
export interface RingMessage {
  readonly sender: number;
  readonly bytes: Uint8Array;
}

/** A file of test vectors: messages at the top, in sets, or in captures. */
interface VectorFile {
  readonly messages?: readonly Recorded[];
  readonly sets?: readonly { readonly messages: readonly Recorded[] }[];
  readonly captures?: readonly { readonly messages: readonly Recorded[] }[];
}

function readVectors(packageName: string, file: string): unknown {
  const path = `../../../../packages/${packageName}/test/vectors/${file}.json`;
  return JSON.parse(readFileSync(new URL(path, import.meta.url), "utf8"));
}

function messagesOf(packageName: string, file: string): readonly (readonly Recorded[])[] {
  const { messages, sets = [], captures = [] } = readVectors(packageName, file) as VectorFile;
  return messages === undefined ? [...sets, ...captures].map((part) => part.messages) : [messages];
}

function bytesOf({ hex }: { readonly hex: string }): Uint8Array {
  return Uint8Array.from(Buffer.from(hex, "hex"));
}

/** The recorded requests of C clients to a service, by session. Entries that name no service are included. */
export function recordedRequests(service: string): readonly (readonly Uint8Array[])[] {
  return messagesOf(service, `ipc-${service}`).map((session) =>
    session
      .filter((message) => message.dir === "request" && (message.service ?? service) === service)
      .map(bytesOf),
  );
}

/** The recorded ring messages of a service on C nodes, in delivery order. */
export function recordedRingMessages(packageName: string, file: string, service: string): RingMessage[] {
  return messagesOf(packageName, file)
    .flat()
    .filter(({ message }) => message.startsWith(`${service}.`))
    .map((message) => ({ sender: message.sender!, bytes: bytesOf(message) }));
}

interface Captured {
  readonly from_node: number;
  readonly hex: string;
  readonly expect: { readonly service?: string };
}

/** The length of the group's name in front of each message: services use the group `a`. */
const GROUP_BYTES = 5;

/** The messages of C nodes for CPG, as they were captured on their ring. */
export function capturedCpgMessages(file: string): RingMessage[] {
  return (readVectors("cpg", file) as { readonly messages: readonly Captured[] }).messages
    .filter(({ expect }) => expect.service === "cpg")
    .map((message) => ({ sender: message.from_node, bytes: bytesOf(message).subarray(GROUP_BYTES) }));
}
