import type { Configuration } from "@corosync/config";
import { NODE_PREFIX, plainValue } from "@corosync/icmap/internal";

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

/** For this key, 0 differs from absent: if it is absent, wait_for_all follows two_node. */
const UNLIKE_ABSENT_WHEN_0 = "quorum.wait_for_all";

const LAST_MAN_STANDING = "quorum.last_man_standing";

/** The device is opened only at startup, because closing a running watchdog may reboot the machine. */
const WATCHDOG_DEVICE = "resources.watchdog_device";

/** Finds the changed keys that take effect only at the next start, although C does not treat them as fixed. */
export class UntilRestart {
  readonly #started: Configuration;
  /** Whether any node has had more than one vote, which turns off last_man_standing for good (spec quorum 3.6). */
  #hadMoreVotes: boolean;

  constructor(started: Configuration) {
    this.#started = started;
    this.#hadMoreVotes = givesMoreVotes(started);
  }

  /** @param next the configuration that has been applied */
  keys(next: Configuration): readonly string[] {
    this.#hadMoreVotes ||= givesMoreVotes(next);
    return this.preview(next);
  }

  /** Returns the keys for a configuration that may never be applied. */
  preview(next: Configuration): readonly string[] {
    const started = this.#started;
    const keys: string[] = [];
    if (started.totem.blockUnlistedIps !== next.totem.blockUnlistedIps) keys.push("totem.block_unlisted_ips");
    if (started.cmap.string("quorum.provider") === "corosync_votequorum") {
      const changed = (key: string) => voteOption(started, key) !== voteOption(next, key);
      // Extra votes have turned last_man_standing off. Without them, a restart would turn it on again.
      const hasLostMoreVotes = this.#hadMoreVotes && !givesMoreVotes(next);
      const wouldBeReenabled = hasLostMoreVotes && voteOption(next, LAST_MAN_STANDING) !== undefined;
      for (const key of VOTEQUORUM_KEYS) {
        if (changed(key) || (key === LAST_MAN_STANDING && wouldBeReenabled)) keys.push(key);
      }
    }
    if (watchdog(started) !== watchdog(next)) keys.push(WATCHDOG_DEVICE);
    if (loaded(started) !== loaded(next)) keys.push("service");
    return keys;
  }
}

function givesMoreVotes({ cmap, membersListed }: Configuration): boolean {
  const exceedsOneVote = (key: string) => (cmap.number(key, "u32") ?? 0) > 1;
  // Without a nodelist, quorum.votes gives the votes of this node.
  if (!membersListed && exceedsOneVote("quorum.votes")) return true;
  return cmap.keysUnder(NODE_PREFIX).some((key) => key.endsWith(".quorum_votes") && exceedsOneVote(key));
}

function voteOption({ quorum }: Configuration, key: string): unknown {
  const found = quorum.get(key);
  const value = found && plainValue(found);
  return value === 0 && key !== UNLIKE_ABSENT_WHEN_0 ? undefined : value;
}

function watchdog({ cmap }: Configuration): unknown {
  const device = cmap.string(WATCHDOG_DEVICE);
  return device === "off" ? undefined : device;
}

/** The `service` sections, as text that does not depend on their positions or on the order of their keys. */
function loaded({ services }: Configuration): string {
  const sections = services.map(({ name, settings }) => ({ name, settings: [...settings].sort() }));
  return JSON.stringify(sections);
}
