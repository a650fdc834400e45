/**
 * Loads node:ffi without Node's warning that it is experimental, about which a program's user can do nothing. Callers
 * must catch the errors of using it: some runtimes lack the module, and it fails where executable memory is forbidden.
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
