/** Editors attach their debuggers with a module that they preload. */
const DEBUG_OPTION = /--(inspect|require)\b/;

/**
 * Keeps SIGUSR1 from starting Node's debugger, through which any local user could run code in this process. Every
 * program of this project calls this function first; libraries must not call it. Node's option `--disable-sigusr1` is
 * not used, because it would also disable the program's own listeners for the signal.
 */
export function disableDebugSignal(): void {
  process.on("SIGUSR1", () => undefined);
  const isWanted = DEBUG_OPTION.test(`${process.execArgv.join(" ")} ${process.env["NODE_OPTIONS"]}`);
  if (isWanted || !process.features.inspector) return;
  const close = () => process.getBuiltinModule("node:inspector").close();
  // The signal may have arrived while the program was loading. Node has acted on it after a whole turn of the event loop.
  close();
  setImmediate(() => setImmediate(close));
}
