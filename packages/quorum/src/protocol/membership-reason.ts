import type { MembershipReason, NodesReason, Reason } from "@corosync/virtual-synchrony";

/**
 * Clients receive reasons as JSON, since reasons are rare and meant for people. The input is validated because it may
 * come from a newer or faulty daemon.
 */

/** The reason that a JSON value holds; null when it holds none. */
export function readMembershipReason(value: unknown): MembershipReason | null {
  if (!isObject(value)) return null;
  const { cause, left, joined } = value;
  const isWhole = isReason(cause) && areNodesReasons(left) && areNodesReasons(joined);
  return isWhole ? ({ cause, left, joined } as unknown as MembershipReason) : null;
}

function isReason(value: unknown): value is Reason<string> {
  if (!isObject(value)) return false;
  const { kind, by, ms, text } = value;
  return typeof kind === "string" && areIds(by) && typeof ms === "number" && typeof text === "string";
}

function areNodesReasons(value: unknown): value is NodesReason<string>[] {
  return (
    Array.isArray(value) &&
    value.every((one) => isReason(one) && areIds((one as NodesReason<string>).nodeIds))
  );
}

/** Whether a JSON value is a list of node ids. */
export function areIds(value: unknown): value is number[] {
  return Array.isArray(value) && value.every((id) => typeof id === "number");
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
