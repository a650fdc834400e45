import { closeSync, constants, openSync, rmdirSync, unlinkSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { RingPaths } from "../handshake.ts";

const FOLDER_ITSELF = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;

/**
 * Removes the files of a client's rings, and their folder. The client owns the folder and may have put anything in it,
 * so only files with the known names are removed. The client may also replace the folder with a symbolic link at any
 * moment, so the files are removed through the descriptor of the opened folder.
 */
export function removeRings(paths: RingPaths): void {
  const folder = dirname(paths.request);
  attempt(() => {
    const descriptor = openSync(folder, FOLDER_ITSELF);
    for (const path of [paths.request, paths.response, paths.event])
      for (const part of ["header", "data"])
        attempt(() => unlinkSync(`/proc/self/fd/${descriptor}/${basename(path)}-${part}`));
    closeSync(descriptor);
  });
  attempt(() => rmdirSync(folder));
}

function attempt(remove: () => void): void {
  try {
    remove();
  } catch {
    // The peer removed it first, or the client keeps other files in the folder.
  }
}
