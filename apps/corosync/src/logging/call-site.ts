/** A source location, as the log's `fileline` and `function_name` options print it. */
export interface CallSite {
  /** File name without folders. */
  readonly file: string;
  readonly line: number;
  readonly function: string;
}

const UNKNOWN: CallSite = { file: "unknown", line: 0, function: "unknown" };
const FRAME = /^\s*at (?:(?:async |new )?(.*?) \()?(?:file:\/\/)?(?:.*\/)?([^/()]+?):(\d+):\d+\)?$/;

/**
 * Returns the innermost stack frame that belongs neither to Node nor to a logging function. Every layer forwards its
 * messages through a function called `log`, so skipping those finds the code that wrote the message.
 */
export function callSite(error: Error): CallSite {
  const stack = error.stack ?? "";
  // The frames follow the error message, which may have several lines.
  const frames = stack.slice(stack.indexOf("\n    at ") + 1).split("\n");
  for (const frame of frames) {
    const match = FRAME.exec(frame);
    if (match === null || frame.includes(" node:") || frame.includes("(node:")) continue;
    const name = match[1] ?? "main";
    const own = name.slice(name.lastIndexOf(".") + 1);
    if (own === "log" || own === "#log") continue;
    return { file: match[2]!, line: Number(match[3]), function: own };
  }
  return UNKNOWN;
}
