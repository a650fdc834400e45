import type { LivenessProbe } from "../wire/liveness-probe.ts";
import type { RingCore } from "./ring-core.ts";
import { NO_FAILURE_TIMEOUT } from "./totem-config.ts";

/** Tells the administrator when liveness probes show that the members have different timeouts (spec totem 13.6). */

/** Token timeouts that differ by more than this factor are logged. Adding a node changes them by less. */
const TOKEN_MISMATCH_FACTOR = 1.25;

/** Logs that the sender of a probe has a token timeout that differs much from this node's. */
export function logTokenMismatch(core: RingCore, { sender, tokenTimeoutMs }: LivenessProbe): void {
  const ownMs = core.config.tokenTimeoutMs;
  const differs = Math.max(ownMs, tokenTimeoutMs) > TOKEN_MISMATCH_FACTOR * Math.min(ownMs, tokenTimeoutMs);
  if (!core.timeoutWarnings.takeTokenWarning(sender, differs, core.nowMs)) return;
  core.log(
    "warning",
    `The token timeout is ${tokenTimeoutMs} ms on node ${sender} and ${ownMs} ms on this node. Set the same totem.token on all nodes.`,
  );
}

/** Logs why this node's failure timeout is not the one in effect, and when it is again. */
export function logFailureTimeout(core: RingCore): void {
  const { detector, config } = core;
  const declared = detector.declaredTimeouts;
  if (declared === null || config.failureTimeoutMs === NO_FAILURE_TIMEOUT) return;
  const deciding = [...declared.keys()]
    .filter((id) => declared.get(id) === detector.timeoutMs)
    .map((id) => `node ${id}`);
  let text: string | null = null;
  if (detector.timeoutMs === NO_FAILURE_TIMEOUT)
    text = `failure_timeout has no effect, because it is not set on ${deciding.join(", ")}. A silent node is excluded only after the token and consensus timeouts, which add up to ${config.tokenTimeoutMs + config.consensusMs} ms.`;
  else if (detector.timeoutMs !== config.failureTimeoutMs)
    text = `failure_timeout is ${config.failureTimeoutMs} ms on this node and ${detector.timeoutMs} ms on ${deciding.join(", ")}. The longer timeout applies.`;
  if (!core.timeoutWarnings.takeFailureChange(text, core.nowMs)) return;
  if (text !== null) core.log("warning", text);
  else core.log("notice", `failure_timeout of ${detector.timeoutMs} ms is in effect.`);
}
