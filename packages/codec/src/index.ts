export { abortable, abortableOpening, whenAborted } from "./abortable.ts";
export { ByteSpan } from "./byte-span.ts";
export { CodecError } from "./codec-error.ts";
export { array, bytes, type Field, i8, i16, i32, list, u8, u16, u32, u64, u64Bits } from "./fields.ts";
export { InvariantError, invariantViolated } from "./invariant.ts";
export { LOG_LEVELS, type LogLevel } from "./log-level.ts";
export { LogLimiter, type PeerError } from "./log-limiter.ts";
export { errorNumber, strerror, strerrorWithNumber } from "./strerror.ts";
export { type Struct, type StructValue, struct, tryDecode } from "./struct.ts";
