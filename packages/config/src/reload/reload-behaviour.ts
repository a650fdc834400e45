/**
 * Switches for the defects that recorded reloads of the C daemon show (spec config 8, "Known defects"). A node always
 * runs with `RELOAD_BEHAVIOUR`. The switches let tests compare everything else about a reload with those recordings.
 */
export interface ReloadBehaviour {
  /** Nothing is changed until everything has been validated. C deletes keys before it finds the error. */
  readonly atomic: boolean;
  /** An unreadable file ends the reload like any other error. C leaves its reload-in-progress flag set. */
  readonly endsUnreadable: boolean;
  /** Ping times are derived from the token timeout of the new file. C uses the previous timeout. */
  readonly pingTimesFromNewToken: boolean;
  /** The derived keys of links are those of a start. C loses some, and keeps the ping times of removed links. */
  readonly keepsInterfaceKeys: boolean;
  /**
   * Every setting that could not be changed is named in the log and to the requesting program. C does not
   * mention removed keys, logs the others as notices, and tells the program nothing.
   */
  readonly reportsUnapplied: boolean;
}

/** The default behaviour, with all defects corrected. */
export const RELOAD_BEHAVIOUR: ReloadBehaviour = {
  atomic: true,
  endsUnreadable: true,
  pingTimesFromNewToken: true,
  keepsInterfaceKeys: true,
  reportsUnapplied: true,
};

/** The behaviour of C Corosync 3.1.7. */
export const C_RELOAD_BEHAVIOUR: ReloadBehaviour = {
  atomic: false,
  endsUnreadable: false,
  pingTimesFromNewToken: false,
  keepsInterfaceKeys: false,
  reportsUnapplied: false,
};
