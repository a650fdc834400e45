import type { SendOutcome } from "@corosync/knet/internal";
import type { LogLevel } from "@corosync/support";

/** Errors that mean that the local network is down, whatever the destination. */
const DOWN_CODES: ReadonlySet<string> = new Set([
  "ENETUNREACH",
  "ENETDOWN",
  "ENONET",
  "ENODEV",
  "EADDRNOTAVAIL",
  "EINVAL",
]);
/** Errors that a connected socket reports for an earlier packet, which did leave the machine. */
const ANSWER_CODES: ReadonlySet<string> = new Set(["ECONNREFUSED", "EHOSTUNREACH", "EHOSTDOWN"]);

/**
 * Notices when the network interface goes down or comes back, from the errors of sent packets, and reports
 * each change once. The sockets stay open: the ring's timers form a ring of one node, and its merge detection
 * finds the others again (spec totem 15.5). Packets that a firewall refuses do not count as an outage; the
 * ring counts them (spec totem 15.2).
 */
export class InterfaceWatch {
  #up = true;
  readonly #address: string;
  readonly #log: (level: LogLevel, text: string) => void;
  readonly #multicastSent: (ok: boolean) => void;
  readonly #refresh: () => void;

  /**
   * @param address the address of the interface, for the log
   * @param multicastSent reports whether the kernel accepted a multicast; not called while the interface is down
   * @param refresh sets the sockets up again, in case the interface was recreated
   */
  constructor(
    address: string,
    log: (level: LogLevel, text: string) => void,
    multicastSent: (ok: boolean) => void,
    refresh: () => void = () => undefined,
  ) {
    this.#address = address;
    this.#log = log;
    this.#multicastSent = multicastSent;
    this.#refresh = refresh;
  }

  /** Returns a callback for the results of `sends` packets. The interface is down if every result says so. */
  round(sends: number): SendOutcome {
    let waiting = sends;
    let up = false;
    let sent = false;
    return (error) => {
      waiting--;
      if (error === null || hasCodeIn(ANSWER_CODES, error)) sent = true;
      if (!hasCodeIn(DOWN_CODES, error)) up = true;
      if (waiting > 0) return;
      this.#judge(up, error);
      if (up) this.#multicastSent(sent);
    };
  }

  #judge(up: boolean, error: NodeJS.ErrnoException | null): void {
    const hasChanged = this.#up !== up;
    if (hasChanged) {
      this.#up = up;
      if (up) this.#log("notice", `The address ${this.#address} is available.`);
      else this.#log("notice", `The address of this node is unavailable. (${error?.message})`);
    }
    // While the interface is down, it may be recreated at any time.
    if (hasChanged || !up) this.#refresh();
  }
}

function hasCodeIn(codes: ReadonlySet<string>, error: NodeJS.ErrnoException | null): boolean {
  return error?.code !== undefined && codes.has(error.code);
}
