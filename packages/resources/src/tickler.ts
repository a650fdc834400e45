import type { ServiceHost } from "@corosync/engine";
import { strerror } from "@corosync/support";
import { RESOURCE_DEFAULTS } from "@corosync/support/defaults";

/** An open watchdog device, which resets the machine unless `tickle` is called before each timeout. */
export interface Watchdog {
  /** Requests a timeout, in seconds. @returns the timeout now in effect, or null if the device does not report it */
  setTimeout(seconds: number): number | null;
  /** Restarts the watchdog's countdown. @throws the system's error */
  tickle(): void;
  /** Disarms and closes the watchdog, so that the machine keeps running. @throws the system's error */
  close(): void;
}

/** The operations that the watchdog service needs from the machine. */
export interface WdEnvironment {
  /**
   * Opens the watchdog device at `path`. Returns `missing` if the device is absent or not writable, and `refused` if
   * opening it fails for another reason.
   */
  openWatchdog(path: string): Watchdog | "missing" | "refused";
  /** Reboots or powers off the machine at once, without an orderly shutdown. @throws when the system refuses */
  endMachine(how: "reboot" | "shutdown"): void;
  /**
   * Returns the time of CLOCK_MONOTONIC in nanoseconds. The clock must be this one, because the result is compared with
   * timestamps that other programs write into the configuration map.
   */
  monotonicNs(): bigint;
}

const TIMEOUT_KEY = "resources.watchdog_timeout";
const RELOADING = "config.reload_in_progress";
const DEVICE_KEY = "resources.watchdog_device";
const MIN_TIMEOUT_S = 2;
const MAX_TIMEOUT_S = 120;
/** The wait after a failed tickle. After the usual half of the timeout, the watchdog would have expired. */
const RETRY_MS = 250;

/**
 * Tickles the watchdog, as long as all resources are well (spec services-quorum-cmap-cfg 7.2). The timer
 * runs without a device too, as in C.
 */
export class Tickler {
  #watchdog: Watchdog | null = null;
  #timeoutS: number = RESOURCE_DEFAULTS.watchdog_timeout;
  #healthy = true;
  #hasLastTickleFailed = false;
  #cancelTimer: () => void = () => undefined;
  readonly #ends: readonly (() => void)[];

  constructor(
    readonly host: ServiceHost,
    readonly environment: WdEnvironment,
  ) {
    const configured = this.#configuredTimeout();
    if (configured !== null && configured !== RESOURCE_DEFAULTS.watchdog_timeout) this.#apply(configured);
    this.#open();
    const { map } = host;
    this.#ends = [
      map.track(TIMEOUT_KEY, { add: true, modify: true }, () => {
        const wanted = this.#configuredTimeout();
        if (wanted !== null) this.#apply(wanted);
      }),
      // If a reload has removed the timeout, the default applies again, as it would after a restart.
      map.track(RELOADING, { modify: true }, () => {
        if (!this.#reloading && !map.has(TIMEOUT_KEY))
          map.setNumber(TIMEOUT_KEY, "u32", RESOURCE_DEFAULTS.watchdog_timeout);
      }),
    ];
    this.#wait();
  }

  get #reloading(): boolean {
    return this.host.map.number(RELOADING, "u8") === 1;
  }

  /** Stops tickling the watchdog because a resource has failed. */
  giveUp(): void {
    this.#healthy = false;
  }

  /** Stops tickling. A device that is left armed resets the machine. */
  stop(device: "disarm" | "leaveArmed"): void {
    this.#cancelTimer();
    for (const end of this.#ends) end();
    if (this.#watchdog === null) return;
    if (device === "leaveArmed") {
      this.host.log(
        "alert",
        "This is not an orderly shutdown: the watchdog stays armed, and will reset this host.",
      );
      return;
    }
    this.host.log("info", "Disarming the watchdog.");
    try {
      this.#watchdog.close();
    } catch (error) {
      this.host.log("alert", `Cannot disarm the watchdog, which may reset this host: ${strerror(error)}`);
    }
    this.#watchdog = null;
  }

  /**
   * Returns the configured timeout. If it is missing or out of range, this returns null and writes the current timeout
   * to the map instead. During a reload it writes the default, as a restart would.
   */
  #configuredTimeout(): number | null {
    const { map } = this.host;
    const wanted = map.number(TIMEOUT_KEY, "u32");
    if (wanted !== undefined && wanted >= MIN_TIMEOUT_S && wanted <= MAX_TIMEOUT_S) return wanted;
    if (wanted !== undefined) {
      this.host.log("warning", `watchdog_timeout must be between ${MIN_TIMEOUT_S} and ${MAX_TIMEOUT_S} s.`);
    }
    map.setNumber(TIMEOUT_KEY, "u32", this.#reloading ? RESOURCE_DEFAULTS.watchdog_timeout : this.#timeoutS);
    return null;
  }

  #open(): void {
    const { log, map } = this.host;
    const path = map.string(DEVICE_KEY);
    if (path === undefined) log("warning", "No watchdog is used: resources.watchdog_device is not set");
    else if (path === "" || path === "off")
      log("warning", "No watchdog is used: resources.watchdog_device is off");
    else this.#openDevice(path);
  }

  #openDevice(path: string): void {
    const { log } = this.host;
    const opened = this.environment.openWatchdog(path);
    if (opened === "missing")
      log("warning", `The watchdog ${path} does not exist. Check that its driver is loaded`);
    else if (opened === "refused")
      log("warning", `Cannot open the watchdog ${path}. Another program may be using it.`);
    else {
      this.#watchdog = opened;
      log("info", `The watchdog ${path} is armed.`);
      this.#apply(this.#timeoutS);
    }
  }

  #apply(wantedS: number): void {
    const { log } = this.host;
    const previousS = this.#timeoutS;
    this.#timeoutS = this.#watchdog?.setTimeout(wantedS) ?? wantedS;
    if (this.#timeoutS === wantedS) {
      log("debug", `The watchdog expires after ${this.#timeoutS} s`);
      log("debug", `The watchdog is tickled every ${this.#timeoutS * 500} ms`);
    } else
      log(
        "warning",
        `The watchdog refused a timeout of ${wantedS} s, and is using ${this.#timeoutS} s instead`,
      );
    // The device restarts its countdown only if the timeout changes. Otherwise the next tickle must not be put off.
    if (this.#timeoutS !== previousS) this.#wait();
  }

  #wait(): void {
    this.#cancelTimer();
    const delayMs = this.#hasLastTickleFailed ? RETRY_MS : this.#timeoutS * 500;
    this.#cancelTimer = this.host.setTimer(delayMs, () => this.#tickle());
  }

  #tickle(): void {
    if (this.#healthy) {
      this.#tickleDevice();
      this.#wait();
    } else this.host.log("alert", "A resource has failed, so the watchdog is left to expire");
  }

  /** A write can fail for a moment, as while the management controller of an IPMI watchdog restarts. */
  #tickleDevice(): void {
    const { log } = this.host;
    try {
      this.#watchdog?.tickle();
      if (this.#hasLastTickleFailed) log("notice", "The watchdog is working again.");
      this.#hasLastTickleFailed = false;
    } catch (error) {
      if (!this.#hasLastTickleFailed)
        log(
          "error",
          `Cannot write to the watchdog: ${strerror(error)}. The write is repeated until it succeeds, or the watchdog resets this host.`,
        );
      this.#hasLastTickleFailed = true;
    }
  }
}
