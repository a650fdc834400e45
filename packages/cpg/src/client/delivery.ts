import type { EventStream } from "@corosync/engine/internal";
import { emitWarning } from "@corosync/support/system";
import { groupText } from "../protocol/cpg-name.ts";
import type { CpgEvent, CpgMissed } from "./cpg-event.ts";
import type { GroupObserver } from "./event-reader.ts";
import type { CpgReceiver } from "./group-options.ts";

/** Emits a process warning, for a program that does not handle the event `missed`. */
export function warnOfMissed(group: Uint8Array, { nodeId, pid }: CpgMissed): void {
  emitWarning(
    `This process missed a message from process ${pid} of node ${nodeId} in group ` +
      `"${groupText(group)}". Handle the event "missed", and ask the other group members to send their state again.`,
    "ClusterWarning",
  );
}

type Delivery = Pick<GroupObserver, "message" | "missed" | "membership" | "configuration">;

export function deliveryToStream(stream: EventStream<CpgEvent>): Delivery {
  return {
    message: (nodeId, pid, data, owned) =>
      stream.push({ type: "message", nodeId, pid, data: owned ?? data.copy() }),
    missed: (event) => stream.push(event),
    membership: (event) => stream.push(event),
    configuration: (event) => stream.push(event),
  };
}

export function deliveryToReceiver(receiver: CpgReceiver, group: Uint8Array): Delivery {
  return {
    message: (nodeId, pid, data) => receiver.message(nodeId, pid, data),
    missed: (event) => (receiver.missed ? receiver.missed(event) : warnOfMissed(group, event)),
    membership: (event) => receiver.membership?.(event),
    configuration: (event) => receiver.configuration?.(event),
  };
}
