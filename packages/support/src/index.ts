// For the other packages of this project. Any release may change these.
export { abortable, abortableOpening, whenAborted } from "./abortable.ts";
export {
  BOOLEAN,
  BYTES,
  CHECKED_LATER,
  checkArgument,
  checkNestedOptions,
  checkOptions,
  DIRECTORY_OR_FALSE,
  expecting,
  FUNCTION,
  FUNCTION_OR_NULL,
  NOT_NEGATIVE,
  NUMBER,
  OBJECT,
  type OptionSchemas,
  POSITIVE,
  type Schema,
  SIGNAL,
  STRING,
  STRING_OR_BYTES,
  STRINGS,
  signalOf,
} from "./check-options.ts";
export { clockSteps } from "./clock-steps.ts";
export { brandError } from "./error-brand.ts";
export { escapeControls } from "./escape-controls.ts";
export { checkWellFormed, exactUtf8 } from "./exact-text.ts";
export { Fifo } from "./fifo.ts";
export { type CommandLine, type FoundOption, getopt, type OptionSyntax } from "./getopt.ts";
export { InvariantError, invariantViolated } from "./invariant.ts";
export { onceItLasts } from "./lasting-fault.ts";
export { LOCK_REFUSAL_KEY } from "./lock-refusal-key.ts";
export { LOG_LEVELS, type LogLevel } from "./log-level.ts";
export { LogLimiter, type PeerError } from "./log-limiter.ts";
export { overLimit } from "./over-limit.ts";
export { Probation } from "./probation.ts";
export { invisibleCharacter, isInQuotes, savedText, secretWarnings, UTF16_HINT } from "./saved-text.ts";
export { shellOperand, shellPath, shellWord } from "./shell-quote.ts";
export { errorNumber, strerror, strerrorWithNumber } from "./strerror.ts";
export { Waiters } from "./waiters.ts";
