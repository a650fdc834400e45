import { compileCProgram } from "./c-programs.ts";
import type { Host } from "./host.ts";

/** What the process that has the files does. */
export interface FileSystemLoad {
  /** The number of files that it sends when the others have joined, before it reads anything. */
  readonly files: number;
  readonly fileBytes: number;
  /** How long it then writes, one message at a time. */
  readonly seconds: number;
}

const TIMEOUT_MS = 60_000;

/**
 * Runs tools/lab/c/cpg-files.c, which uses libcpg as Proxmox's pmxcfs does, on `writer` and on the other `hosts`.
 * @returns the output of the writer, and that of each other process
 * @throws CommandError when a process fails
 */
export async function runFileSystemLoad(
  hosts: readonly Host[],
  writer: Host,
  { files, fileBytes, seconds }: FileSystemLoad,
): Promise<{ written: string; received: string[] }> {
  const program = await compileCProgram("cpg-files");
  const options = { timeoutMs: TIMEOUT_MS + seconds * 1000 };
  const [written, ...received] = await Promise.all([
    writer.run([program, ...[hosts.length, files, fileBytes, seconds].map(String)], options),
    ...hosts.filter((host) => host !== writer).map((host) => host.run([program], options)),
  ]);
  return { written, received };
}
