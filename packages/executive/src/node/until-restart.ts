import type { Configuration } from "@corosync/config";
import { changedKeys } from "@corosync/config/internal";
import { NODE_PREFIX } from "@corosync/icmap/internal";

/** Keys that votequorum reads only at startup (spec quorum 3.3), although the map accepts changes, as in C. */
const VOTEQUORUM_KEYS: readonly string[] = [
  "quorum.allow_downscale",
  "quorum.wait_for_all",
  "quorum.last_man_standing",
  "quorum.last_man_standing_window",
  "quorum.auto_tie_breaker",
  "quorum.auto_tie_breaker_node",
  "quorum.expected_votes_tracking",
];

const LAST_MAN_STANDING = "quorum.last_man_standing";

/** The device is opened only at startup, because closing a running watchdog may reboot the machine. */
const WATCHDOG_DEVICE = "resources.watchdog_device";

const KEYS = [...VOTEQUORUM_KEYS, WATCHDOG_DEVICE];

/** Finds the changed keys that take effect only at the next start, although C does not treat them as fixed. */
export class UntilRestart {
  readonly #started: Configuration;
  /** Whether any node has had more than one vote, which turns off last_man_standing for good (spec quorum 3.6). */
  #hadExtraVotes: boolean;

  constructor(started: Configuration) {
    this.#started = started;
    this.#hadExtraVotes = givesExtraVotes(started);
  }

  /** Notes a configuration that has been applied. */
  applied(next: Configuration): void {
    this.#hadExtraVotes ||= givesExtraVotes(next);
  }

  /** Returns the keys of a configuration that would wait for the next start. */
  keys(next: Configuration): readonly string[] {
    const started = this.#started;
    // The new file is compared with a copy of itself that has the original values of these keys. A comparison with the
    // original file would also find defaults that merely follow other keys, such as that of wait_for_all.
    const inForce = next.cmap.copy();
    for (const key of KEYS) {
      const value = started.cmap.get(key);
      if (value === undefined) inForce.delete(key);
      else inForce.set(key, value, started.cmap.position(key));
    }
    const changed = new Set(changedKeys(inForce, next.cmap));
    // Extra votes have turned last_man_standing off. Without them, a restart would turn it on again.
    const hasLostExtraVotes = this.#hadExtraVotes && !givesExtraVotes(next);
    const countsVotes = started.cmap.string("quorum.provider") === "corosync_votequorum";
    if (countsVotes && hasLostExtraVotes && next.cmap.number(LAST_MAN_STANDING))
      changed.add(LAST_MAN_STANDING);
    const keys = KEYS.filter((key) => changed.has(key));
    if (serviceSections(started) !== serviceSections(next)) keys.push("service");
    return keys;
  }
}

/** Whether any node has more than one vote. */
function givesExtraVotes({ cmap, membersListed }: Configuration): boolean {
  const exceedsOneVote = (key: string) => (cmap.number(key, "u32") ?? 0) > 1;
  // Without a nodelist, quorum.votes gives the votes of this node.
  if (!membersListed && exceedsOneVote("quorum.votes")) return true;
  return cmap.keysUnder(NODE_PREFIX).some((key) => key.endsWith(".quorum_votes") && exceedsOneVote(key));
}

/** The `service` sections, as text that does not depend on their positions or on the order of their keys. */
function serviceSections({ services }: Configuration): string {
  const sections = services.map(({ name, settings }) => ({ name, settings: [...settings].sort() }));
  return JSON.stringify(sections);
}
