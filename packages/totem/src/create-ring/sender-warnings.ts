import { onceItLasts } from "@corosync/support";
import { emitWarning } from "@corosync/support/system";
import type { Member, OpenTransport } from "../transport/transport.ts";

/** Briefer refusals are not reported: during a change of the secret, a member uses the old one until it hears this one. */
const WRONG_SECRET_MS = 500;
/** Refusals that are further apart than this have separate causes. */
const GAP_MS = 5000;
/** Anyone can send from an unlisted address. These two limit the warnings that this causes to 16 an hour. */
const UNLISTED_MAX = 16;
const UNLISTED_REMEMBERED_MS = 3_600_000;

const now = () => performance.now();

/** Warns the program's user of a mistake in the setup of the cluster. */
export function emitClusterWarning(text: string): void {
  emitWarning(text, "ClusterWarning");
}

/** Returns a function that takes the addresses of packets that cannot be opened, and warns once about each member. */
export function wrongSecretWarner(members: () => readonly Member[]): (address: string) => void {
  const limits = { lastsMs: WRONG_SECRET_MS, gapMs: GAP_MS, rememberedMs: GAP_MS, sendersMax: Infinity };
  const refused = onceItLasts(limits, now, (address: string) =>
    emitClusterWarning(
      `secret: the member at ${address} has a different secret from this node, or no secret, so its packets are being ignored. Give the same secret to all members.`,
    ),
  );
  return (address) => {
    if (members().some(({ addresses }) => addresses.includes(address))) refused(address);
  };
}

/**
 * Makes a transport warn of a sender that is not in the member list and keeps sending: for 10 s with default timeouts,
 * so that members can get a new list one after another. Only this side knows the cause; see `warnWhileAlone`.
 */
export function warningOfUnlisted(open: OpenTransport, warn: (text: string) => void): OpenTransport {
  return (input) => {
    // An idle ring is heard only once in `holdMs` plus `mergeMs`, and that packet may be lost.
    const gapMs = Math.max(GAP_MS, 2 * (input.config.holdMs + input.config.mergeMs));
    const limits = {
      lastsMs: 2 * gapMs,
      gapMs,
      rememberedMs: UNLISTED_REMEMBERED_MS,
      sendersMax: UNLISTED_MAX,
    };
    // The packets may be forged, so the text does not advise adding their sender.
    const unlistedSender = onceItLasts(limits, now, (sender: string) =>
      warn(
        `members: node ${input.nodeId} keeps getting packets from ${sender}, which is not in its member list, so the two nodes cannot form a ring. If the sender should be a member, give all members the same list. If you have removed the sender from the list, stop its process.`,
      ),
    );
    return open({ ...input, unlistedSender });
  };
}
