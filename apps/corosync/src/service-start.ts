import type { Configuration } from "@corosync/config";
import { createExecutive, LocalRing, machineLoad, nodeMap, ServiceLoadError } from "@corosync/executive";
import { createQuorumEngine } from "@corosync/quorum";
import { createMonEngine } from "@corosync/resources";
import { createVotequorumEngine } from "@corosync/votequorum";

/** The effects of a configuration on the services when they start. */
export interface ServiceStart {
  /** The reason why a service refuses to start, or null. */
  readonly refusal: string | null;
  /** The services' warnings, one string each. */
  readonly complaints: readonly string[];
}

/** A line that comes with every refusal and does not say why. */
const OF_ANY_REFUSAL = /^Quorum provider: .* failed to initialize\.$/;

/**
 * Starts the services that validate the configuration and returns their messages, so that `-t --explain` need not
 * duplicate their rules. They run on a ring that never forms, and change nothing outside this process.
 */
export function tryServiceStart({ cmap }: Configuration): ServiceStart {
  const complaints: string[] = [];
  let crit = false;
  const log = (_subsystem: string, level: string, text: string): void => {
    if ((level !== "crit" && level !== "warning") || OF_ANY_REFUSAL.test(text)) return;
    // Consecutive lines at level crit are parts of one message.
    if (crit && level === "crit") complaints.push(`${complaints.pop()} ${text}`);
    else complaints.push(text);
    crit = level === "crit";
  };
  const providers = {
    corosync_votequorum: () => createVotequorumEngine(),
    corosync_ykd: () => null,
  };
  try {
    const executive = createExecutive({
      totem: new LocalRing({ nodeId: 1, schedule: () => undefined }),
      services: [createMonEngine(machineLoad), createQuorumEngine({ providers })],
      map: nodeMap(cmap),
      log,
      random: () => 0,
      nowMs: () => 0,
      setTimer: () => () => undefined,
    });
    void executive.close(AbortSignal.abort());
    return { refusal: null, complaints };
  } catch (error) {
    if (!(error instanceof ServiceLoadError)) throw error;
    return { refusal: error.message, complaints };
  }
}
