import { expect, it } from "vitest";
import { fileMappings, outside } from "./file-mappings.ts";

const MAPS = `00400000-00bb2000 r--p 00000000 fe:00 1234                               /usr/bin/node
00bb2000-02157000 r-xp 007b2000 fe:00 1234                               /usr/bin/node with a blank
05a00000-05b00000 rw-p 00000000 00:00 0                                  [heap]
7f0000000000-7f0000001000 ---p 00000000 fe:00 99                         /lib/guard.so
7f0000001000-7f0000002000 rw-s 00000000 00:17 7                          /dev/shm/qb-request-data
7ffc1a000000-7ffc1a021000 rw-p 00000000 00:00 0                          [stack]
ffffffffff600000-ffffffffff601000 --xp 00000000 00:00 0                  [vsyscall]
`;

it("returns the readable file mappings", () => {
  expect(fileMappings(MAPS)).toEqual([
    { address: 0x400000n, lengthBytes: 0x7b2000 },
    { address: 0xbb2000n, lengthBytes: 0x15a5000 },
  ]);
  expect(fileMappings("")).toEqual([]);
});

it.each([
  ["before", 0, 100, ["100+50"]],
  ["after", 150, 10, ["100+50"]],
  ["inside", 110, 30, ["100+10", "140+10"]],
  ["at the start of", 90, 20, ["110+40"]],
  ["around", 90, 70, []],
])("leaves out a range %s a mapping", (_where, start, lengthBytes, wanted) => {
  const parts = outside({ address: 100n, lengthBytes: 50 }, { address: BigInt(start), lengthBytes });
  expect(parts.map((part) => `${part.address}+${part.lengthBytes}`)).toEqual(wanted);
});
