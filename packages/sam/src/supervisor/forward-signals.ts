import { constants } from "node:os";
import { isatty } from "node:tty";

const { SIGCONT, SIGHUP, SIGINT, SIGQUIT, SIGSTOP, SIGTERM, SIGUSR1, SIGUSR2, SIGWINCH } = constants.signals;
/** Shells report a process that a signal has ended as this number plus the signal's. */
export const SIGNAL_EXIT_BASE = 128;
const STANDARD_STREAMS = [0, 1, 2];
/** Some terminal emulators send SIGHUP first, and close the terminal only when the shell has exited. */
const TERMINAL_CLOSE_MS = 1_000;

/** Receives signals by their numbers. No method is called before the forwarder's constructor has returned. */
export interface SignalReceiver {
  /** Passes the signal on, and ends the supervision. */
  terminate(signal: number): void;
  /** Passes the signal to the instance's own process, or to its whole process group. */
  pass(signal: number, target: "process" | "group"): void;
}

/**
 * Catches this process's signals for the instance. The instance has its own session, so even the terminal's signals
 * reach it only this way. The handlers are installed before the first instance starts, so that no signal is missed.
 */
export class SignalForwarder {
  readonly #receiver: SignalReceiver;
  /** The streams that were terminals at first. One that no longer is shows that the terminal has closed. */
  readonly #terminalStreams = STANDARD_STREAMS.filter(isatty);
  readonly #handlers = {
    SIGTERM: () => {
      this.#gotSigterm = true;
      this.#receiver.terminate(SIGTERM);
    },
    SIGINT: () => this.#receiver.terminate(SIGINT),
    SIGQUIT: () => this.#receiver.terminate(SIGQUIT),
    SIGUSR1: () => this.#receiver.pass(SIGUSR1, "process"),
    SIGUSR2: () => this.#receiver.pass(SIGUSR2, "process"),
    SIGWINCH: () => this.#receiver.pass(SIGWINCH, "group"),
    SIGHUP: () => this.#reloadOrHangUp(),
    SIGTSTP: () => this.#suspend(),
  };
  #hungUp = false;
  #gotSigterm = false;

  constructor(receiver: SignalReceiver) {
    this.#receiver = receiver;
    // These come first, because one of the program's own handlers may exit.
    for (const [name, handler] of Object.entries(this.#handlers))
      process.prependListener(name as NodeJS.Signals, handler);
  }

  /**
   * Removes the signal handlers. If SIGTERM was passed on, an exit with its code later ends this process by that
   * signal.
   */
  stop(): void {
    for (const [name, handler] of Object.entries(this.#handlers)) process.off(name, handler);
    if (this.#gotSigterm) process.once("exit", endBySigterm);
  }

  /** SIGHUP asks for a reload, unless the terminal is gone: closing a window must not leave the program running. */
  #reloadOrHangUp(): void {
    this.#checkTerminal();
    if (this.#hungUp) return;
    this.#receiver.pass(SIGHUP, "process");
    setTimeout(() => this.#checkTerminal(), TERMINAL_CLOSE_MS).unref();
  }

  #checkTerminal(): void {
    if (this.#hungUp || this.#terminalStreams.every(isatty)) return;
    this.#hungUp = true;
    this.#receiver.terminate(SIGHUP);
  }

  /** Ctrl-Z. The instance needs SIGSTOP, because SIGTSTP does not stop a group whose parent is in another session. */
  #suspend(): void {
    this.#receiver.pass(SIGSTOP, "group");
    process.off("SIGTSTP", this.#handlers.SIGTSTP);
    // The last forwarder of this process stops it, and the call returns after `fg` or `bg`.
    if (process.listenerCount("SIGTSTP") === 0) process.kill(process.pid, "SIGTSTP");
    process.nextTick(() => {
      process.prependListener("SIGTSTP", this.#handlers.SIGTSTP);
      this.#receiver.pass(SIGCONT, "group");
    });
  }
}

/**
 * Turns the exit code 143 of a requested stop into the signal that it stands for. A shell shows both alike, but systemd
 * counts only the signal as a clean stop. `SuccessExitStatus=143` would also hide giving up on a hung instance.
 */
function endBySigterm(exitCode: number): void {
  if (exitCode !== SIGNAL_EXIT_BASE + SIGTERM) return;
  process.removeAllListeners("SIGTERM");
  process.kill(process.pid, SIGTERM);
}
