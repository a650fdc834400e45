/** The questions that a health check asks of the node: about its quorum, its ring, its locks and its quarantines. */
import { abortable } from "@corosync/engine";
import { LOCK_REFUSAL_KEY } from "@corosync/support";
import { describeQuarantine } from "@corosync/virtual-synchrony/internal";
import type { Cpg } from "../cpg.ts";
import type { OptionalServices } from "./optional-services.ts";
import { readNodes, readQuarantines, type StatusServices } from "./read-status.ts";

/** The services of a `Cluster` that a health check uses. */
export type CheckedServices = Pick<StatusServices, "cmap" | "quorum" | "serviceStatus"> & {
  readonly cpg: Cpg;
  readonly optional: OptionalServices;
};

/** Programs in containers can share a process id, so a check joins under a random one above all that Linux gives out. */
const FIRST_PID = 2 ** 22;
const PID_COUNT = 2 ** 30;

/** A node without the quorum service counts as quorate, as a daemon without a quorum provider does. */
export async function isQuorate(
  { quorum, optional }: CheckedServices,
  signal: AbortSignal,
): Promise<boolean> {
  return (await optional.ask("quorum", quorum.isQuorate(signal), signal)) ?? true;
}

/**
 * Returns why the ring does not deliver, or null if it does.
 *
 * The quorum flag stays set until a failure has been detected and a new ring has formed, so it does not prove that the
 * ring works now. Two messages in succession do: a join, and a multicast after it. A node delivers the first by itself
 * if it holds the token, but the second needs the token to pass every member. Both wait during a synchronization.
 */
export async function ringReason(
  services: CheckedServices,
  signal: AbortSignal,
  timeoutMs: number,
): Promise<string | null> {
  const { cpg, optional } = services;
  const pid = FIRST_PID + Math.floor(Math.random() * PID_COUNT);
  const delivery = Promise.withResolvers<void>();
  const probe = async () => {
    const joining = cpg.join(`health:${pid}`, {
      pid,
      signal,
      receiver: { message: () => delivery.resolve() },
    });
    const group = await optional.ask("cpg", joining, signal);
    if (group === null) return null;
    const failure = new Promise((_, reject) => group.on("error", reject));
    try {
      const delivered = group.multicast(new Uint8Array(1), { signal }).then(() => delivery.promise);
      await abortable(Promise.race([delivered, failure]), signal);
    } finally {
      void group.close();
    }
    // The messages may have been delivered by a new ring, without the majority.
    const isStillQuorate = await isQuorate(services, signal);
    return isStillQuorate ? null : await noQuorumReason(services, signal);
  };
  try {
    return await abortable(probe(), signal);
  } catch (error) {
    if (!signal.aborted) throw error;
    return `the ring did not deliver a message within ${timeoutMs} ms: the membership is changing, or the ring is overloaded`;
  }
}

/**
 * Warns while the ring grants no locks. The program stays ready, because it may not use locks. A failed request gives no
 * warning, because a node may lack the cmap service, and the other checks report a node that does not answer.
 */
export async function lockWarning(
  { cmap }: CheckedServices,
  signal: AbortSignal,
): Promise<{ readonly warning: string } | null> {
  const found = await abortable(cmap.find(LOCK_REFUSAL_KEY, signal), signal).catch(() => null);
  return found?.type === "str" ? { warning: found.value } : null;
}

/** Says that there is no quorum, and names the absent nodes if they can be read in time. */
export async function noQuorumReason({ cmap }: CheckedServices, signal: AbortSignal): Promise<string> {
  const nodes = await abortable(readNodes(cmap, signal), signal).catch(() => []);
  const absent = nodes
    .filter(({ isMember }) => !isMember)
    .map(({ nodeId, name }) => name || `node ${nodeId}`)
    .sort();
  return absent.length === 0 ? "there is no quorum" : `there is no quorum; waiting for ${absent.join(", ")}`;
}

/** A quarantine explains a lack of quorum, and is otherwise a warning. The other checks report a node that does not answer. */
export async function quarantineNotice(
  { cmap }: CheckedServices,
  quorate: boolean,
  signal: AbortSignal,
): Promise<string | { readonly warning: string } | null> {
  const reports = await abortable(readQuarantines(cmap, signal), signal).catch(() => []);
  if (reports.length === 0) return null;
  const text = reports.map((report) => describeQuarantine(report)).join(" ");
  return quorate ? { warning: text } : text;
}
