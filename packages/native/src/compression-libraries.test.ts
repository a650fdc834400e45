import { expect, it, vi } from "vitest";
import { compressionCodec } from "./compression-libraries.ts";
import { koffi } from "./loaded-koffi.ts";

it.each([
  ["bzip2", "libbz2.so.1"],
  ["lz4", "liblz4.so.1"],
  ["lzo2", "liblzo2.so.2"],
  ["lzma", "liblzma.so.5"],
] as const)("loads %s by a name that Debian, Fedora, SUSE, Arch and Alpine all have", (format, name) => {
  using load = vi.spyOn(koffi, "load");
  compressionCodec(format);
  expect(load.mock.calls).toEqual([[name]]);
});
