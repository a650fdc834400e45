import type { ServiceHost } from "@corosync/engine";
import type { TaskQueue } from "../process/task-queue.ts";
import type { RingChannel } from "./ring-channel.ts";

interface BacklogParts {
  readonly host: Pick<ServiceHost, "setTimer">;
  readonly channel: Pick<RingChannel, "view" | "send">;
  readonly tasks: Pick<TaskQueue, "isBacklogFull" | "commandTimeoutMs">;
}

/**
 * Tells the members when this node's backlog is full, and notices if it stays full for `command_timeout`. This node
 * counts as too slow only if fewer than half of the members have a full backlog. Otherwise the whole service is
 * overloaded, and the callers have to wait instead.
 */
export class BacklogWatch {
  #cancelTimer: (() => void) | null = null;

  constructor(
    private readonly parts: BacklogParts,
    private readonly tooSlow: () => void,
  ) {}

  /** Called when the backlog becomes full, or stops being full. */
  changed(): void {
    const { channel, tasks } = this.parts;
    channel.send({ type: "backlog", isFull: tasks.isBacklogFull });
    this.#cancelTimer?.();
    if (tasks.isBacklogFull) this.#watch();
  }

  #watch(): void {
    const { host, channel, tasks } = this.parts;
    this.#cancelTimer = host.setTimer(tasks.commandTimeoutMs, () => {
      if (2 * channel.view.congested.size < channel.view.members.size) this.tooSlow();
      this.#watch();
    });
  }
}
