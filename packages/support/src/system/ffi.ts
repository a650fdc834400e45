/**
 * Loads node:ffi without Node's warning that it is experimental, about which a program's user can do nothing. The
 * module is missing on Bun, on Deno and in some builds of Node, so callers must catch the errors of using it.
 */
export function requireFfi(): typeof import("node:ffi") {
  const { emitWarning } = process;
  process.emitWarning = () => undefined;
  try {
    return process.getBuiltinModule("node:ffi");
  } finally {
    process.emitWarning = emitWarning;
  }
}
