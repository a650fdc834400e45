import { byId, seconds } from "./describe-reason.ts";

/**
 * A fact that a node has noted in its membership history, because it may explain a failure.
 *
 * | kind | what the node saw |
 * |---|---|
 * | `paused` | its process did not run for `ms` milliseconds |
 * | `noCarrier`, `interfaceDown` | the interface with its `address` on a `link` had no carrier, or did not run for another reason |
 * | `addressMissing` | no interface had that address |
 * | `delayed` | round trips to `nodeIds` on a knet `link` took `ms` milliseconds, far longer than usual |
 * | `portClosed` | the hosts of `nodeIds` answered "port unreachable" |
 * | `quorumExpired` | its candidates for the next ring, `nodeIds`, lacked the votes, and `ms` later no ring had decided on quorum |
 * | `quorumLost` | it lost quorum |
 * | `previousExit` | at its start: the previous daemon had exited with `code`, or had not recorded its exit |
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
      readonly kind: "delayed";
      readonly nodeIds: readonly number[];
      readonly link: number;
      readonly ms: number;
    }
  | { readonly kind: "portClosed"; readonly nodeIds: readonly number[] }
  | { readonly kind: "quorumExpired"; readonly nodeIds: readonly number[]; readonly ms: number }
  | { readonly kind: "quorumLost" }
  | { readonly kind: "previousExit"; readonly code: number | null };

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
    case "delayed":
      return `link ${seen.link} was delayed: round trips to ${seen.nodeIds.map(name).join(", ")} took ${seconds(seen.ms)}`;
    case "portClosed":
      return `the host of ${seen.nodeIds.map(name).join(", ")} answered, but its port was closed`;
    case "quorumExpired":
      return `the nodes within reach (${seen.nodeIds.map(name).join(", ")}) lacked the votes for quorum, and no new ring was ready after ${seconds(seen.ms)}`;
    case "quorumLost":
      return "quorum was lost";
    case "previousExit":
      if (seen.code === null) return "the previous daemon was killed, or its host went down";
      return `the previous daemon ${seen.code === 0 ? "was shut down" : `exited with status ${seen.code}`}`;
  }
}
