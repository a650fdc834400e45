import { readFileSync } from "node:fs";
import { fileMappings, type Mapping, outside } from "./file-mappings.ts";
import { koffi } from "./loaded-koffi.ts";
import { systemError } from "./system-error.ts";

type Library = ReturnType<typeof koffi.load>;

const MLOCK_NOW = 0;
const MLOCK_ONFAULT = 1;
const RTLD_DL_SYMENT = 1;
const DL_INFO_BYTES = 32;
/** The offset of `st_size` in `Elf64_Sym`. */
const SYMBOL_SIZE_AT = 16;
const NO_RANGE: Mapping = { address: 0n, lengthBytes: 0 };

/** Returns `Native.lockProgramMemory`. */
export function programLock(library: Library, isGlibc: boolean): () => number {
  const mlock2 = library.func("mlock2", "int", ["uintptr_t", "size_t", "int"]);
  const lock = ({ address, lengthBytes }: Mapping, flags: number) => {
    if (mlock2(address, lengthBytes, flags) === -1) throw systemError("mlock2", koffi.errno());
  };
  return () => {
    const locales = isGlibc ? localeTables(library) : NO_RANGE;
    const mappings = fileMappings(readFileSync("/proc/self/maps", "latin1"));
    const parts = mappings.flatMap((mapping) => outside(mapping, locales));
    lock(locales, MLOCK_ONFAULT);
    // The local time zone is in these tables. Reading it now locks its pages.
    new Date().toString();
    for (const part of parts) lock(part, MLOCK_NOW);
    return parts.reduce((sum, { lengthBytes }) => sum + lengthBytes, 0);
  };
}

/** Finds the data of ICU, a third of Node's executable. Only glibc tells the size of a symbol. */
function localeTables(library: Library): Mapping {
  const findSymbol = library.func("dlsym", "uintptr_t", ["void *", "str"]);
  const describe = library.func("dladdr1", "int", ["uintptr_t", "void *", koffi.out("void **"), "int"]);
  const address = BigInt(findSymbol(null, `icudt${process.versions["icu"]?.split(".")[0]}_dat`));
  const symbol = [null];
  describe(address, new Uint8Array(DL_INFO_BYTES), symbol, RTLD_DL_SYMENT);
  if (!symbol[0]) return NO_RANGE;
  return { address, lengthBytes: Number(koffi.decode(symbol[0], SYMBOL_SIZE_AT, "uint64_t")) };
}
