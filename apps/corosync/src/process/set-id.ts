/** Real and effective ids of a process. */
export interface ProcessIds {
  readonly uid: number;
  readonly effectiveUid: number;
  readonly gid: number;
  readonly effectiveGid: number;
}

/** The ids of this process. */
export function processIds(): ProcessIds {
  return {
    uid: process.getuid?.() ?? 0,
    effectiveUid: process.geteuid?.() ?? 0,
    gid: process.getgid?.() ?? 0,
    effectiveGid: process.getegid?.() ?? 0,
  };
}

/**
 * Returns the reason to refuse a setuid or setgid start, or null. In such a process, a less privileged user controls
 * the environment and the command line, which name the files to read and write.
 */
export function setIdRefusal(ids: ProcessIds): string | null {
  if (ids.uid !== ids.effectiveUid) {
    return `corosync refuses to run setuid: the process was started by uid ${ids.uid}, but has the effective uid ${ids.effectiveUid}.`;
  }
  if (ids.gid !== ids.effectiveGid) {
    return `corosync refuses to run setgid: the process was started by gid ${ids.gid}, but has the effective gid ${ids.effectiveGid}.`;
  }
  return null;
}
