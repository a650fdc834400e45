import { RECONFIGURE } from "../protocol/message-ids.ts";
import { readConfiguration } from "./configuration.ts";
import type { RingSender } from "./ring-sender.ts";
import type { VoteState } from "./vote-state.ts";

const RELOADING = "config.totemconfig_reload_in_progress";
const RELOAD_STATUS = "config.reload_status";
const CANCEL_WAIT_FOR_ALL = "quorum.cancel_wait_for_all";
const RELOAD_OK = 1;

/** Clients may not change these while votequorum runs (spec services-quorum-cmap-cfg 4.6). */
const READ_ONLY = [
  "allow_downscale",
  "wait_for_all",
  "last_man_standing",
  "last_man_standing_window",
  "expected_votes_tracking",
  "auto_tie_breaker",
  "auto_tie_breaker_node",
];

/**
 * Applies configuration changes at run time (spec services-quorum-cmap-cfg 3.10). It acts synchronously in the
 * tracker's callback, because nested changes must take effect in order.
 */
export class ConfigurationWatch {
  readonly #ends: (() => void)[];

  constructor(
    readonly state: VoteState,
    readonly sender: RingSender,
    tracksNodeList: boolean,
  ) {
    const { map } = state.host;
    for (const key of READ_ONLY) map.setReadOnly(`quorum.${key}`, false);
    const all = { add: true, modify: true, delete: true, prefix: true };
    const changed = ({ key }: { readonly key: string }) => this.#changed(key);
    this.#ends = [
      ...(tracksNodeList ? [map.track("nodelist.", all, changed)] : []),
      map.track("quorum.", all, changed),
      map.track(RELOADING, { add: true, modify: true }, changed),
    ];
  }

  end(): void {
    for (const end of this.#ends) end();
  }

  #changed(key: string): void {
    const { map } = this.state.host;
    // A reload changes many keys; they are read together when it is over.
    if ((map.number(RELOADING, "u8") ?? 0) !== 0) return;
    if (key === RELOADING && (map.number(RELOAD_STATUS, "i32") ?? RELOAD_OK) !== RELOAD_OK) return;
    if (key === CANCEL_WAIT_FOR_ALL && (map.number(CANCEL_WAIT_FOR_ALL, "u8") ?? 0) >= 1) {
      map.setNumber(CANCEL_WAIT_FOR_ALL, "u8", 0);
      this.sender.reconfigure(RECONFIGURE.cancelWaitForAll, this.state.us.id, 0);
      return;
    }
    // Restating clears the sums from the period in which some nodes had the new file and others the old. C keeps them.
    // A tracked value is not restated, because it may be stale and would then lower the quorum.
    this.readAgain(key === RELOADING && !this.state.options.trackExpectedVotes);
  }

  /** @param restates whether to announce the expected votes even if they have not changed */
  readAgain(restates: boolean): void {
    const { us } = this.state;
    const { votes, expectedVotes } = us;
    readConfiguration(this.state, "runtime");
    this.sender.ownNodeInfo();
    this.sender.deviceNodeInfo();
    if (us.votes !== votes) this.sender.reconfigure(RECONFIGURE.nodeVotes, us.id, us.votes);
    if (us.expectedVotes !== expectedVotes || restates)
      this.sender.reconfigure(RECONFIGURE.expectedVotes, us.id, us.expectedVotes);
  }
}
