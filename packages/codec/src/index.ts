export { ByteSpan } from "./byte-span.ts";
export { CodecError } from "./codec-error.ts";
export { array, bytes, type Field, i32, list, u8, u16, u32, u64, u64Bits } from "./fields.ts";
export { type DeclaredStruct, type Struct, type StructValue, struct } from "./struct.ts";
