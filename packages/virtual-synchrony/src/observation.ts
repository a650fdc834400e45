import { byId, seconds } from "./describe-reason.ts";

/**
 * A fact that a node has recorded in its membership history, because the fact may explain a failure.
 *
 * | kind | what the node observed |
 * |---|---|
 * | `paused` | The node's process did not run for `ms` milliseconds. |
 * | `noCarrier` | The network interface with the node's `address` on `link` had no carrier. |
 * | `interfaceDown` | That interface was not running for another reason. |
 * | `addressMissing` | No interface had the node's `address` on `link`. |
 * | `carrierLost` | The interface `device` had lost its carrier about `ms` milliseconds earlier, and the carrier had returned. |
 * | `delayed` | Round trips to `nodeIds` on a knet `link` took `ms` milliseconds, because of the link or of a host. |
 * | `lossy` | At least `percent` of the recent pings to `nodeIds` on a knet `link` were lost. |
 * | `portClosed` | The addresses of `nodeIds` had answered "port unreachable" for `ms` milliseconds. Older records lack `ms`. |
 * | `undecryptable` | `nodeIds` were outside the ring, and kept sending packets that the node could not decrypt. |
 * | `diskStalled` | The node could not store a ring id in time, so the other members may have continued without it. |
 * | `quorumExpired` | The candidates for the next ring, `nodeIds`, lacked the votes for quorum, and no ring had decided on quorum `ms` milliseconds later. |
 * | `quorumLost` | The node lost quorum. `withoutDeviceVote` is present if the node had a quorum device that gave no vote. |
 * | `quorumRegained` | The node regained quorum, although no node had joined. |
 * | `previousExit` | Recorded at startup: the previous daemon had exited with `code`. If `code` is null, that daemon recorded no exit. |
 */
export type MembershipObservation =
  | { readonly kind: "paused"; readonly ms: number }
  | {
      readonly kind: "noCarrier" | "interfaceDown" | "addressMissing";
      readonly link: number;
      readonly address: string;
      /** The name of the network interface, such as `eth0`, or null if the name is not known. */
      readonly device: string | null;
    }
  | {
      readonly kind: "carrierLost";
      readonly link: number;
      readonly device: string;
      readonly ms: number;
    }
  | {
      readonly kind: "lossy";
      readonly nodeIds: readonly number[];
      readonly link: number;
      readonly percent: number;
    }
  | {
      readonly kind: "delayed";
      readonly nodeIds: readonly number[];
      readonly link: number;
      readonly ms: number;
    }
  | { readonly kind: "portClosed"; readonly nodeIds: readonly number[]; readonly ms?: number }
  | { readonly kind: "undecryptable"; readonly nodeIds: readonly number[] }
  | { readonly kind: "quorumExpired"; readonly nodeIds: readonly number[]; readonly ms: number }
  | { readonly kind: "quorumLost"; readonly withoutDeviceVote?: true }
  | { readonly kind: "quorumRegained" | "diskStalled" }
  | {
      readonly kind: "previousExit";
      readonly code: number | null;
      /**
       * The id of the node on which a program asked for the daemon to be killed, as `corosync-cfgtool -k` does. Absent
       * if there was no such request.
       */
      readonly killedBy?: number;
      /**
       * The boot of the host during which the previous daemon died. Absent if that daemon recorded its exit, or if the
       * boot is not known.
       */
      readonly boot?: {
        /** The Linux boot id. Pass it to `journalctl -b` to read the log of that boot. */
        readonly id: string;
        /** True if the host has rebooted since the previous daemon ran. */
        readonly hasEnded: boolean;
      };
    };

/** How the previous daemon on a node ended: its exit code, which node had it killed, or the boot in which it died. */
export type PreviousExit = Omit<Extract<MembershipObservation, { kind: "previousExit" }>, "kind">;

/**
 * Returns a clause that describes an observation, such as "eth0 had no carrier (link 0)". The clause does not name the
 * observing node.
 */
export function describeObservation(seen: MembershipObservation, name = byId): string {
  switch (seen.kind) {
    case "paused":
      return `the daemon or its whole host was paused for ${seconds(seen.ms)}`;
    case "noCarrier":
    case "interfaceDown": {
      const fault = seen.kind === "noCarrier" ? "had no carrier" : "was down";
      return `${seen.device ?? `the interface of ${seen.address}`} ${fault} (link ${seen.link})`;
    }
    case "addressMissing":
      return `the host's address ${seen.address} was missing (link ${seen.link})`;
    case "carrierLost":
      return `${seen.device} lost its carrier, which then returned (link ${seen.link})`;
    case "delayed":
      return `answers from ${seen.nodeIds.map(name).join(", ")} took ${seconds(seen.ms)} (link ${seen.link})`;
    case "lossy":
      return `${seen.percent} % of the pings to ${seen.nodeIds.map(name).join(", ")} were lost (link ${seen.link})`;
    case "portClosed":
      return `the address of ${seen.nodeIds.map(name).join(", ")} answered "port unreachable"`;
    case "undecryptable":
      return `the packets of ${seen.nodeIds.map(name).join(", ")} could not be decrypted`;
    case "diskStalled":
      return "the disk that holds the state directory did not respond";
    case "quorumExpired":
      return `the reachable nodes (${seen.nodeIds.map(name).join(", ")}) lacked the votes for quorum, and no new ring was ready after ${seconds(seen.ms)}`;
    case "quorumLost":
      return `quorum was lost${seen.withoutDeviceVote ? "; the quorum device gave no vote" : ""}`;
    case "quorumRegained":
      return "quorum was regained";
    case "previousExit":
      return `the previous daemon ${describeExit(seen, name)}`;
  }
}

/**
 * Returns a phrase that describes how a daemon ended, such as "exited with status 1". The caller puts the subject, such
 * as "the daemon", before the phrase.
 */
export function describeExit({ code, boot, killedBy }: PreviousExit, name = byId): string {
  if (killedBy !== undefined) return `was killed at the request of ${name(killedBy)}`;
  if (code !== null) return code === 0 ? "was shut down" : `exited with status ${code}`;
  if (boot === undefined) return "was killed, or its host went down";
  const how = boot.hasEnded
    ? "did not shut down, and the host has booted since"
    : "was killed or crashed, and the host kept running";
  return `${how} (journalctl -b ${boot.id} -e)`;
}
