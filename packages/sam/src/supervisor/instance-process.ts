import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { constants } from "node:os";
import type { InstanceExit } from "../supervision/supervision-environment.ts";
import { ProcessGroup, sendSignal } from "./process-group.ts";

/** The file descriptor of the channel in the instance. */
export const CHANNEL_FD = 3;
/** When this many replies wait for the instance to read them, the supervisor stops reading its commands. */
const MAX_UNREAD_REPLIES = 256;
/** How long to wait for the exit, in ms, after the channel closes. An exiting process closes its channel first. */
const EXIT_AFTER_CLOSE_MS = 200;
/** The timeout in ms for reading a dead instance's output, since another process may keep the channel open. */
const DRAIN_MS = 200;

/**
 * What an instance writes to its channel: SAM commands, or lines that show its health. With "none" it gets no
 * channel.
 */
type ChannelUse = "commands" | "lines" | "none";

/** After the exit of the process its output is read, and then its children are ended. */
type Phase = "running" | "draining" | "endingChildren" | "ended";

/** Receives the events of an instance. No method is called before the constructor has returned. */
export interface InstanceReceiver {
  bytes(chunk: Uint8Array): void;
  channelClosed(): void;
  /** Called when the process has exited and all its output has been passed on. */
  exited(exit: InstanceExit): void;
  /** Called after `exited`, when the rest of the process group is gone too. */
  childrenEnded(): void;
  /** Called instead of both if the process could not be spawned. */
  spawnFailed(error: Error): void;
}

/**
 * The process of one instance and the channel to it. Whatever the process does, this does not throw.
 *
 * It leads its own process group, so that a signal to the supervisor's group does not reach it twice, and so that its
 * children can be ended when it exits. Node creates a group only together with a session. The terminal's job control
 * does not apply to another session, so the instance can still read its standard input, but it has no /dev/tty.
 */
export class InstanceProcess {
  readonly #receiver: InstanceReceiver;
  /** These three can be null if the spawn has failed, and the channel also if none is used. */
  readonly #child: ChildProcess | null;
  readonly #channel: Socket | null;
  readonly #group: ProcessGroup | null;
  readonly #killAfterMs: number;
  #unreadReplies = 0;
  #phase: Phase = "running";
  #channelOpen = true;

  /**
   * @param environment the variables of the process, complete
   * @param killAfterMs how long its children may outlive it
   */
  constructor(
    command: string,
    args: readonly string[],
    environment: Record<string, string | undefined>,
    channelUse: ChannelUse,
    killAfterMs: number,
    receiver: InstanceReceiver,
  ) {
    this.#receiver = receiver;
    this.#killAfterMs = killAfterMs;
    this.#child = this.#spawn(command, args, environment, channelUse !== "none");
    this.#group = this.pid === undefined ? null : new ProcessGroup(this.pid);
    this.#channel = channelTo(this.#child);
    this.#channel?.on("data", (chunk: Uint8Array) => this.#read(chunk));
    // "close" follows every error, and reports the loss of the channel.
    this.#channel?.on("error", () => {});
    this.#channel?.on("close", () => this.#channelClosed());
    this.#child?.on("exit", (code, signal) => {
      const exit = { code, signal: signalNumber(signal) };
      if (channelUse === "commands" && this.#channelOpen) this.#drain(exit);
      else this.#exited(exit);
    });
    this.#child?.on("error", (error) => this.#errorReported(error));
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Whether `childrenEnded` is still to follow `exited`. */
  get endingChildren(): boolean {
    return this.#phase === "endingChildren";
  }

  /** Writes to the instance. If the channel is closed, the bytes are silently dropped. */
  write(bytes: Uint8Array): void {
    const channel = this.#channel;
    if (channel === null || !channel.writable) return;
    this.#unreadReplies++;
    channel.write(bytes, () => {
      this.#unreadReplies--;
      this.#resume();
    });
    if (this.#unreadReplies >= MAX_UNREAD_REPLIES) channel.pause();
  }

  /**
   * After its exit the process gets no signal, because its id may have been reused. The group gets them until it has ended.
   * @param signal a signal number, which is ignored if the system does not know it
   */
  signal(signal: number, target: "process" | "group"): void {
    const { pid } = this;
    if (pid === undefined || this.#phase === "ended") return;
    if (target === "group") sendSignal(-pid, signal);
    else if (this.#phase === "running") sendSignal(pid, signal);
  }

  /** Asks the whole process group to end, with a terminal's signal. */
  interrupt(signal: number): void {
    if (this.#phase === "running") this.#group?.interrupt(signal);
  }

  /** Reads one chunk per turn of the event loop. Deadlines count turns, so a flood could otherwise postpone them. */
  #read(chunk: Uint8Array): void {
    this.#receiver.bytes(chunk);
    if (this.#phase === "draining") return;
    this.#channel?.pause();
    setImmediate(() => this.#resume());
  }

  #resume(): void {
    if (this.#unreadReplies < MAX_UNREAD_REPLIES) this.#channel?.resume();
  }

  #spawn(
    command: string,
    args: readonly string[],
    env: Record<string, string | undefined>,
    withChannel: boolean,
  ): ChildProcess | null {
    const streams = ["inherit", "inherit", "inherit"] as const;
    try {
      return spawn(command, args, {
        stdio: withChannel ? [...streams, "pipe"] : [...streams],
        env,
        detached: true,
      });
    } catch (error) {
      setImmediate(() => this.#errorReported(error instanceof Error ? error : new Error(String(error))));
      return null;
    }
  }

  #errorReported(error: Error): void {
    // Once the process exists, an error only means that a signal could not be sent.
    if (this.#phase === "ended" || this.#child?.pid !== undefined) return;
    this.#phase = "ended";
    this.#channel?.destroy();
    this.#receiver.spawnFailed(error);
  }

  #channelClosed(): void {
    this.#channelOpen = false;
    if (this.#phase !== "running") return;
    const alive = setTimeout(() => this.#receiver.channelClosed(), EXIT_AFTER_CLOSE_MS);
    this.#child?.once("exit", () => clearTimeout(alive));
  }

  /** Reads the instance's remaining output before reporting its exit, since it may contain a stop command. */
  #drain(exit: InstanceExit): void {
    this.#phase = "draining";
    const end = () => {
      clearTimeout(timer);
      if (this.#phase === "draining") this.#exited(exit);
    };
    const timer = setTimeout(end, DRAIN_MS);
    this.#channel?.once("close", end).resume();
  }

  #exited(exit: InstanceExit): void {
    this.#phase = "endingChildren";
    void this.#group?.end(this.#killAfterMs).then(() => {
      this.#phase = "ended";
      // If the instance was a shell, its child shares the channel. Closing it earlier could end that child while it saves.
      this.#channel?.destroy();
      this.#receiver.childrenEnded();
    });
    this.#receiver.exited(exit);
  }
}

function channelTo(child: ChildProcess | null): Socket | null {
  // Node gives no streams at all when it has run out of descriptors.
  const streams: ChildProcess["stdio"] | undefined = child?.stdio;
  return (streams?.[CHANNEL_FD] as Socket | null | undefined) ?? null;
}

function signalNumber(signal: NodeJS.Signals | null): number | null {
  return signal === null ? null : constants.signals[signal];
}
