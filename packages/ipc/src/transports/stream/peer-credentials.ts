/**
 * Reads a socket's peer credentials through node:ffi. The daemon uses koffi for this, but clients must also work where
 * that package is missing, as in a bundle, and loading it would add 12 ms to the start of every tool.
 */
import { requireFfi } from "@corosync/support/system";
import type { GetPeerCredentials } from "./socket-descriptor.ts";

const SOL_SOCKET = 1;
/** PowerPC numbers its socket options differently. */
const SO_PEERCRED = process.arch === "ppc64" ? 21 : 17;

let loaded: GetPeerCredentials | null | undefined;

/** Returns null on other systems than Linux, and if the runtime lacks node:ffi or does not permit its use. */
export function kernelCredentials(): GetPeerCredentials | null {
  if (loaded !== undefined) return loaded;
  try {
    loaded = process.platform === "linux" ? load() : null;
  } catch {
    loaded = null;
  }
  return loaded;
}

function load(): GetPeerCredentials {
  const { getsockopt } = requireFfi().dlopen(null, {
    getsockopt: { arguments: ["i32", "i32", "i32", "pointer", "pointer"], return: "i32" },
  }).functions;
  return (descriptor) => {
    const fields = new Uint32Array(3);
    const lengthBytes = Uint32Array.of(fields.byteLength);
    const result = getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, fields, lengthBytes);
    // The zeros of an unfilled result must not be taken for root.
    if (result !== 0 || lengthBytes[0] !== fields.byteLength) throw new Error("getsockopt failed");
    return { pid: fields[0]!, uid: fields[1]!, gid: fields[2]! };
  };
}
