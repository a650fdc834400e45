/** A range of a process's address space. */
export interface Mapping {
  readonly address: bigint;
  readonly lengthBytes: number;
}

const LINE = /^([0-9a-f]+)-([0-9a-f]+) (\S+) [0-9a-f]+ \S+ (\d+)/;

/**
 * Returns the readable, private file mappings in the text of `/proc/PID/maps`. Mappings without an inode are the heap,
 * the stack and the kernel's own, and shared ones are the buffers of clients.
 */
export function fileMappings(maps: string): Mapping[] {
  const mappings: Mapping[] = [];
  for (const line of maps.split("\n")) {
    const match = LINE.exec(line);
    if (match === null || match[4] === "0" || !/^r..p$/.test(match[3]!)) continue;
    const address = BigInt(`0x${match[1]}`);
    mappings.push({ address, lengthBytes: Number(BigInt(`0x${match[2]}`) - address) });
  }
  return mappings;
}

/** Returns the parts of a mapping that are outside a range. */
export function outside(mapping: Mapping, range: Mapping): Mapping[] {
  const { address, lengthBytes } = mapping;
  const start = Number(range.address - address);
  const end = start + range.lengthBytes;
  if (end <= 0 || start >= lengthBytes) return [mapping];
  const before = { address, lengthBytes: start };
  const after = { address: address + BigInt(end), lengthBytes: lengthBytes - end };
  return [before, after].filter((part) => part.lengthBytes > 0);
}
