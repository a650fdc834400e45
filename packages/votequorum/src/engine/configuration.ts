import {
  defaultDeviceVotes,
  defaultExpectedVotes,
  impliesVoteTracking,
  QUORUM_DEFAULTS,
} from "@corosync/support/defaults";
import { NODE_FLAG } from "../protocol/message-ids.ts";
import {
  type DeviceConfiguration,
  type NodeListVotes,
  readDevice,
  readNodeListVotes,
} from "./configuration-reading.ts";
import { NO_TIE_BREAKER, parseTieBreakerNode, TIE_BREAKER } from "./tie-breaker.ts";
import type { VoteSettings } from "./vote-settings.ts";

/** The value that C uses for device votes that are not configured. */
const UNSET = 0xffff_ffff;

/** The error that is thrown when votequorum refuses to start with a configuration. The message gives the reason. */
export class QuorumConfigurationError extends Error {
  override readonly name = "QuorumConfigurationError";
}

/** A problem that votequorum has found in the quorum settings. */
export interface QuorumConfigurationFault {
  /** The configuration key that must be changed, such as `quorum.two_node`. */
  readonly key: string;
  /** A one-line description of the problem, as it appears in the log or in the error. */
  readonly text: string;
}

/**
 * Reads and applies the vote settings of the map, in the same order as C (spec services-quorum-cmap-cfg 3.3).
 * @throws QuorumConfigurationError at startup; at run time errors are logged, and a refused setting keeps its old value
 */
export function readConfiguration(
  state: VoteSettings,
  when: "start" | "runtime",
  onFault?: (fault: QuorumConfigurationFault) => void,
): void {
  new ConfigurationReader(state, when === "runtime", onFault).read();
}

class ConfigurationReader {
  readonly nodeList: NodeListVotes | null;
  readonly device: DeviceConfiguration | null;
  expectedVotes: number;
  /** Votes of all nodes of the list, and of the device when they are calculated. */
  allVotes: number;
  deviceVotes: number;

  constructor(
    readonly state: VoteSettings,
    readonly runtime: boolean,
    readonly onFault: ((fault: QuorumConfigurationFault) => void) | undefined,
  ) {
    const { map } = state.host;
    this.expectedVotes = map.number("quorum.expected_votes", "u32") ?? 0;
    this.nodeList = readNodeListVotes(map);
    this.allVotes = this.nodeList?.allVotes ?? 0;
    this.device = readDevice(map);
    this.deviceVotes = this.device === null ? 0 : (this.device.votes ?? UNSET);
  }

  read(): void {
    const { options, host } = this.state;
    if (this.runtime) {
      options.tieBreaker = options.initialTieBreaker;
      this.state.publishTieBreaker();
    }
    this.#takeDevice();
    options.hasDevice = this.device !== null;
    options.twoNode = this.#isSet("quorum.two_node");
    if (this.nodeList === null && this.expectedVotes === 0) {
      this.#refuse("quorum.expected_votes", "votequorum needs a nodelist or quorum.expected_votes");
      host.log("crit", "The previous vote settings remain in effect");
      return;
    }
    this.#checkTwoNodeWithDevice();
    if (!this.runtime) this.#readFixedOptions();
    if (options.waitForAllFollows) options.waitForAll = options.twoNode;
    if (!this.#checkTieBreaker()) return;
    this.#checkDevice();
    this.#takeVotes();
    if (!this.runtime) this.#checkTrackedVotes();
    this.#settleWaitForAll();
  }

  #takeDevice(): void {
    if (this.device === null) return;
    const { options } = this.state;
    options.deviceTimeoutMs = this.device.timeoutMs;
    options.deviceSyncTimeoutMs = this.device.syncTimeoutMs;
    this.state.setDeviceCanOperate(true);
  }

  #checkTwoNodeWithDevice(): void {
    const { options, us, host } = this.state;
    if (!options.twoNode || this.device === null) return;
    this.#refuse("quorum.two_node", "two_node cannot be combined with quorum.device");
    if (us.has(NODE_FLAG.deviceRegistered)) {
      host.log("crit", "two_node is ignored, because a quorum device has registered");
      options.twoNode = false;
    } else {
      host.log("crit", "two_node applies, because no quorum device has registered");
      this.state.setDeviceCanOperate(false);
    }
  }

  /** Reads the options that cannot change after startup. */
  #readFixedOptions(): void {
    const { options, host, store } = this.state;
    const { map } = host;
    options.allowDownscale = this.#isSet("quorum.allow_downscale");
    const waitForAll = map.number("quorum.wait_for_all", "u8");
    options.waitForAllFollows = waitForAll === undefined;
    options.waitForAll = waitForAll !== undefined && waitForAll !== 0;
    options.lastManStanding = this.#isSet("quorum.last_man_standing");
    options.lastManStandingWindowMs =
      map.number("quorum.last_man_standing_window", "u32") ?? QUORUM_DEFAULTS.last_man_standing_window;
    this.#readTieBreaker();
    options.trackExpectedVotes =
      this.#isSet("quorum.expected_votes_tracking") || impliesVoteTracking((key) => this.#isSet(key));
    if (!options.trackExpectedVotes) return;
    let tracked: number;
    try {
      tracked = store.load();
    } catch (error) {
      throw new QuorumConfigurationError("Cannot read ev_tracking in the state directory", { cause: error });
    }
    this.state.setTrackedExpectedVotes(tracked);
  }

  #readTieBreaker(): void {
    const { options, host } = this.state;
    const wanted = this.#isSet("quorum.auto_tie_breaker");
    const node = host.map.string("quorum.auto_tie_breaker_node");
    if (wanted) {
      options.tieBreaker = { type: TIE_BREAKER.lowest, nodeIds: [] };
      if (node !== undefined) {
        const parsed = parseTieBreakerNode(node);
        if (parsed === null)
          this.#report(
            "warning",
            "quorum.auto_tie_breaker_node",
            `auto_tie_breaker is ignored: auto_tie_breaker_node must be lowest, highest or a list of node ids, but is "${node}"`,
          );
        options.tieBreaker = parsed ?? NO_TIE_BREAKER;
      }
      this.state.publishTieBreaker();
    } else if (node !== undefined)
      this.#report(
        "warning",
        "quorum.auto_tie_breaker_node",
        "auto_tie_breaker_node has no effect without auto_tie_breaker",
      );
    options.initialTieBreaker = options.tieBreaker;
  }

  /** Returns false when the rest of the configuration must not be applied. */
  #checkTieBreaker(): boolean {
    const { options } = this.state;
    if (options.tieBreaker.type === TIE_BREAKER.none) return true;
    if (options.twoNode) {
      this.#report("crit", "quorum.two_node", "two_node is ignored, because auto_tie_breaker is set");
      options.twoNode = false;
    }
    if ((this.nodeList?.allVotes ?? 0) % 2 === 0 || options.waitForAll) return true;
    if (options.lastManStanding) {
      const reason = "with an odd number of votes, auto_tie_breaker and last_man_standing need wait_for_all";
      this.#refuse("quorum.auto_tie_breaker", reason);
      return false;
    }
    this.#report(
      "crit",
      "quorum.auto_tie_breaker",
      "auto_tie_breaker is ignored: with an odd number of votes, it needs wait_for_all",
    );
    options.tieBreaker = NO_TIE_BREAKER;
    this.state.publishTieBreaker();
    return true;
  }

  #checkDevice(): void {
    if (this.device === null) return;
    const { options } = this.state;
    const incompatible = (option: string) =>
      this.#disableDevice(`quorum.${option}`, `${option} cannot be combined with quorum.device`);
    if (options.lastManStanding) incompatible("last_man_standing");
    if (options.tieBreaker.type !== TIE_BREAKER.none) incompatible("auto_tie_breaker");
    if (options.allowDownscale) incompatible("allow_downscale");
    const unset = this.deviceVotes === UNSET;
    const allVoteOnce = this.nodeList === null || this.nodeList.nodeCount === this.allVotes;
    if (unset && this.expectedVotes > 0)
      this.#disableDevice(
        "quorum.expected_votes",
        "quorum.device.votes is missing, and has no default with quorum.expected_votes",
      );
    if (unset && !allVoteOnce)
      this.#disableDevice(
        "quorum.device.model",
        "quorum.device.votes is missing, and has a default only if each node has one vote",
      );
    const left = (this.expectedVotes - this.deviceVotes) | 0;
    if (this.deviceVotes > 0 && this.expectedVotes > 0 && left < 2)
      this.#disableDevice(
        "quorum.device.votes",
        "expected_votes must exceed quorum.device.votes by at least 2",
      );
    if (unset && this.expectedVotes === 0 && this.nodeList !== null && allVoteOnce) {
      this.deviceVotes = defaultDeviceVotes(this.allVotes) >>> 0;
      this.allVotes = defaultExpectedVotes(this.allVotes, this.deviceVotes) >>> 0;
    }
  }

  #takeVotes(): void {
    const { state, expectedVotes } = this;
    const { us, device, options, host } = state;
    // The file may be older than the node list. A reload keeps the tracked value until the new nodes join, as in C.
    const tracked = Math.max(state.trackedExpectedVotes, this.runtime ? 0 : this.allVotes);
    const expected = options.trackExpectedVotes ? tracked : expectedVotes;
    if (this.nodeList === null) us.votes = host.map.number("quorum.votes", "u32") ?? QUORUM_DEFAULTS.votes;
    else {
      us.votes = this.nodeList.ownVotes;
      us.expectedVotes = this.allVotes;
    }
    state.listedVotes = this.nodeList?.byNodeId ?? new Map();
    if (expected > 0) us.expectedVotes = expected;
    if (this.device === null) device.votes = 0;
    else if (this.deviceVotes !== UNSET) device.votes = this.deviceVotes;
    state.setExpectedVotesBarrier(us.expectedVotes);
    state.publishTwoNode();
  }

  /** The file does not say which cluster it is from, and its number can cost every member its quorum. */
  #checkTrackedVotes(): void {
    const { trackedExpectedVotes: tracked, device, host } = this.state;
    const configured = Math.max(this.expectedVotes, (this.nodeList?.allVotes ?? 0) + device.votes);
    if (this.nodeList === null || tracked <= configured) return;
    host.log(
      "warning",
      `This node expects ${tracked} votes, from the file ev_tracking in its state directory, but the configuration has only ` +
        `${configured}. This raises the number of votes needed for quorum in every ring that this node joins. If the file is from another cluster, remove it while all daemons are stopped`,
    );
  }

  #settleWaitForAll(): void {
    const { options, waitForAllStatus } = this.state;
    if (options.waitForAll) {
      if (!this.runtime) this.state.setWaitForAllStatus(true);
    } else if (options.waitForAllFollows && waitForAllStatus) this.state.setWaitForAllStatus(false);
  }

  #report(level: "warning" | "crit", key: string, text: string): void {
    this.state.host.log(level, text);
    this.onFault?.({ key, text });
  }

  #disableDevice(key: string, reason: string): void {
    this.#refuse(key, reason);
    this.state.host.log("crit", "The quorum device cannot be used with this configuration");
    this.state.setDeviceCanOperate(false);
  }

  /** @throws QuorumConfigurationError at the start */
  #refuse(key: string, reason: string): void {
    const text = `configuration error: ${reason}`;
    this.onFault?.({ key, text });
    if (!this.runtime) throw new QuorumConfigurationError(text);
    this.state.host.log("crit", text);
  }

  #isSet(key: string): boolean {
    return (this.state.host.map.number(key, "u8") ?? 0) !== 0;
  }
}
