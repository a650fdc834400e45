import type { IcmapNumberType } from "@corosync/icmap/internal";

/** The configuration of a cluster in the record's shorthand. */
export interface RecordedSettings {
  readonly conf: {
    readonly two_node?: number;
    readonly wfa?: number;
    readonly atb?: string | readonly number[];
    /** The node of a tie breaker that is not switched on. */
    readonly atb_node?: string;
    readonly lms?: number;
    readonly evt?: number;
    readonly file?: number;
    readonly downscale?: number;
  };
  readonly votes: readonly number[] | null;
  readonly qdevice_votes: number | "auto" | null;
}

export type RecordedAction =
  | ["new_cluster", number, RecordedSettings]
  | ["membership", number[]]
  | ["start" | "kill" | "clean_shutdown" | "cancel_wait_for_all", number]
  | ["qdevice_register_poll_vote_master_wins" | "qdevice_timeout", number]
  | ["lms_timer_expires_everywhere"]
  | ["later nodes start without the file"];

/** An action of an administrator or a quorum device while the nodes run. */
type RunTimeAction =
  | ["set_key", number, string, IcmapNumberType, number]
  | ["delete_key", number, string]
  /** `corosync-quorumtool -e VOTES` on a host. */
  | ["set_expected_votes", number, number]
  /** `corosync-quorumtool -v VOTES -n NODEID` on a host. */
  | ["set_votes", number, number, number]
  | ["qdevice_register_poll", number]
  /** A ring whose synchronization waits for a device that does not poll. */
  | ["membership_blocked", number[]];

export type Action = RecordedAction | RunTimeAction;

const PLAIN = { votes: null, qdevice_votes: null };

/** The actions for the steps that have none in the record, by scenario and then by step. */
const ADDED: Readonly<Record<string, Readonly<Record<string, readonly Action[]>>>> = {
  "S9: bad ATB node string": {
    n1: [
      ["new_cluster", 4, { ...PLAIN, conf: { atb: "neither" } }],
      ["start", 1],
    ],
  },
  "S9b: ATB node without ATB": {
    n1: [
      ["new_cluster", 4, { ...PLAIN, conf: { atb_node: "2" } }],
      ["start", 1],
    ],
  },
  "S14: 2 nodes + qdevice (votes 1, timeout 4000, sync_timeout 6000)": {
    "both registered+polling": [
      ["qdevice_register_poll", 1],
      ["qdevice_register_poll", 2],
    ],
    "n2 killed; n1+qdevice": [
      ["kill", 2],
      ["membership", [1]],
    ],
    // The timer of the device has not expired yet, so nothing happens.
    "n1 stopped polling 1.4 s ago (4 s timer still running)": [],
    "n2 restarted: taken while the synchronisation is blocked on the missing poll (quorum service still reports the old view)":
      [
        ["start", 2],
        ["membership_blocked", [1, 2]],
      ],
  },
  "R2 runtime cmap changes": {
    "n1 ev=5": [
      ["new_cluster", 3, { ...PLAIN, conf: {} }],
      ["start", 1],
      ["start", 2],
      ["start", 3],
      ["membership", [1, 2, 3]],
      ["set_key", 1, "quorum.expected_votes", "u32", 5],
    ],
    "n1 ev deleted": [["delete_key", 1, "quorum.expected_votes"]],
    "n1 after quorum.foo": [["set_key", 1, "quorum.foo", "u8", 1]],
    "n1 two_node=1": [["set_key", 1, "quorum.two_node", "u8", 1]],
    "n1 two_node deleted": [["delete_key", 1, "quorum.two_node"]],
    // The record shows two_node off from here on. Neither deleting it (the previous step) nor setting expected votes
    // does that. Only the next change of a key in the section does, so the recorded run must have made one.
    "e 4": [
      ["delete_key", 1, "quorum.foo"],
      ["set_expected_votes", 1, 4],
    ],
    "v 3 -n 2": [["set_votes", 1, 2, 3]],
  },
};

/** @throws Error when no actions are defined for the step */
export function addedActions(scenario: string, step: string): readonly Action[] {
  const actions = ADDED[scenario]?.[step];
  if (actions === undefined) throw new Error(`${scenario}: nothing says how the step "${step}" is played`);
  return actions;
}
