import { byId, seconds } from "./describe-reason.ts";

/**
 * A fact that a node has noted in its membership history, because it may explain a failure.
 *
 * | kind | what the node saw |
 * |---|---|
 * | `paused` | its process did not run for `ms` milliseconds |
 * | `noCarrier`, `interfaceDown` | the interface with its `address` on a `link` had no carrier, or did not run for another reason |
 * | `addressMissing` | no interface had that address |
 * | `carrierLost` | that interface had lost its carrier about `ms` milliseconds earlier, and had it again |
 * | `delayed` | round trips to `nodeIds` on a knet `link` took `ms` milliseconds, because of the link or of a host |
 * | `lossy` | at least `percent` of the recent pings to `nodeIds` on a knet `link` were lost |
 * | `portClosed` | the addresses of `nodeIds` had answered "port unreachable" for `ms` milliseconds |
 * | `undecryptable` | `nodeIds` were outside its ring, and kept sending packets that it could not decrypt |
 * | `diskStalled` | it could not store a ring id in time, so the others may have gone on without it |
 * | `quorumExpired` | its candidates for the next ring, `nodeIds`, lacked the votes, and `ms` later no ring had decided on quorum |
 * | `quorumLost` | it lost quorum; `withoutDeviceVote` is present if it had a quorum device, which gave no vote |
 * | `quorumRegained` | it had quorum again, although no node had joined |
 * | `previousExit` | at its start: the previous daemon had exited with `code`, or had not recorded its exit in `boot` |
 */
export type MembershipObservation =
  | { readonly kind: "paused"; readonly ms: number }
  | {
      readonly kind: "noCarrier" | "interfaceDown" | "addressMissing";
      readonly link: number;
      readonly address: string;
      /** The name of the interface, if it is known. */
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
  | { readonly kind: "portClosed"; readonly nodeIds: readonly number[]; readonly ms: number }
  | { readonly kind: "undecryptable"; readonly nodeIds: readonly number[] }
  | { readonly kind: "quorumExpired"; readonly nodeIds: readonly number[]; readonly ms: number }
  | { readonly kind: "quorumLost"; readonly withoutDeviceVote?: true }
  | { readonly kind: "quorumRegained" | "diskStalled" }
  | {
      readonly kind: "previousExit";
      readonly code: number | null;
      /** The node on which a program asked for the daemon to be killed, as `corosync-cfgtool -k` does. */
      readonly killedBy?: number;
      /** Absent if the daemon recorded its exit, or if the boot is not known. */
      readonly boot?: {
        /** The id that `journalctl -b` takes. */
        readonly id: string;
        /** Whether the host has booted again since. */
        readonly hasEnded: boolean;
      };
    };

/** How a daemon's run ended. */
export type PreviousExit = Omit<Extract<MembershipObservation, { kind: "previousExit" }>, "kind">;

/** Says what a node saw, without naming that node. */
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

/** Says how a daemon ended, as the rest of a sentence whose subject is that daemon. */
export function describeExit({ code, boot, killedBy }: PreviousExit, name = byId): string {
  if (killedBy !== undefined) return `was killed at the request of ${name(killedBy)}`;
  if (code !== null) return code === 0 ? "was shut down" : `exited with status ${code}`;
  if (boot === undefined) return "was killed, or its host went down";
  const how = boot.hasEnded
    ? "did not shut down, and the host has booted since"
    : "was killed or crashed, and the host kept running";
  return `${how} (journalctl -b ${boot.id} -e)`;
}
