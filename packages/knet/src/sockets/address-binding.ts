import { findLocalAddress, isLinkLocal, isTentative, readInterface } from "@corosync/host-network";

interface Closable {
  close(): Promise<void>;
}

/** A local address, and how to open sockets on it. */
export interface BindingOptions<Sockets> {
  /** The numeric address, without a zone. */
  readonly address: string;
  /** Whether to wait for an address that this machine does not have. A tentative one is always waited for. */
  readonly mayBeMissing: boolean;
  /** Whether the sockets are tied to the address's interface. They always are if the address is link-local. */
  readonly needsZone?: boolean;
  /** The time between two attempts, and between two checks of the zone. */
  readonly intervalMs: number;
  /** Opens the sockets. It throws the system's error, and then leaves nothing open. */
  open(): Promise<Sockets>;
  /** Called if the sockets were opened after the start. */
  opened(sockets: Sockets): void;
  /** Called when a later attempt fails, unless the one before failed in the same way. Attempts continue. */
  failed(error: Error): void;
}

/**
 * The sockets on an address that may be missing at the start, or come and go.
 *
 * An address that is missing or tentative cannot be bound, so that is tried repeatedly. A bound socket survives the
 * loss of its address, and works again when that returns. The exception is a socket with a zone: it is tied to the
 * index of an interface, so it is opened again when the address appears on another, or on one that was recreated.
 */
export class AddressBinding<Sockets extends Closable> {
  /** Null while the address cannot be bound, and after `close`. */
  sockets: Sockets | null = null;
  /** As in `BindingOptions`. A change applies after the next attempt. */
  intervalMs: number;
  readonly #options: BindingOptions<Sockets>;
  readonly #needsZone: boolean;
  #boundZone: string | null = null;
  #lastFailure: string | null = null;
  #timer: NodeJS.Timeout | undefined;
  #check: Promise<void> = Promise.resolve();
  #closed = false;

  private constructor(options: BindingOptions<Sockets>) {
    this.#options = options;
    this.intervalMs = options.intervalMs;
    this.#needsZone = options.needsZone === true || isLinkLocal(options.address);
  }

  /** @throws the error of the first attempt, unless it only says that the address has to be waited for */
  static async open<Sockets extends Closable>(
    options: BindingOptions<Sockets>,
  ): Promise<AddressBinding<Sockets>> {
    const binding = new AddressBinding(options);
    try {
      await binding.#bind();
    } catch (error) {
      if (!isUnavailable(error) || !(options.mayBeMissing || isTentative(options.address))) throw error;
    }
    binding.#checkLater();
    return binding;
  }

  /** Closes the sockets, and stops waiting. */
  async close(): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#timer);
    await Promise.all([this.#unbind(), this.#check]);
  }

  async #bind(): Promise<void> {
    const { address, open } = this.#options;
    const zone = this.#needsZone ? zoneOf(address) : null;
    // Without a zone the kernel would answer EINVAL, which has other causes too.
    if (this.#needsZone && zone === null)
      throw Object.assign(new Error(`bind EADDRNOTAVAIL ${address}`), { code: "EADDRNOTAVAIL", address });
    const sockets = await open();
    if (this.#closed) return sockets.close();
    this.sockets = sockets;
    this.#boundZone = zone;
  }

  async #unbind(): Promise<void> {
    const { sockets } = this;
    this.sockets = null;
    await sockets?.close();
  }

  #checkLater(): void {
    if (this.#closed || (this.sockets !== null && !this.#needsZone)) return;
    this.#timer = setTimeout(() => {
      this.#check = this.#rebind().then(() => this.#checkLater());
    }, this.intervalMs);
  }

  async #rebind(): Promise<void> {
    const { address, opened, failed } = this.#options;
    if (this.sockets !== null) {
      const zone = zoneOf(address);
      if (zone === null || zone === this.#boundZone) return;
      await this.#unbind();
    }
    try {
      await this.#bind();
    } catch (error) {
      const { message } = error as Error;
      if (!isUnavailable(error) && message !== this.#lastFailure) failed(error as Error);
      this.#lastFailure = message;
      return;
    }
    this.#lastFailure = null;
    if (this.sockets !== null) opened(this.sockets);
  }
}

/** Completes the sentence "… ADDRESS, which …" for an address that cannot be bound. */
export function whyUnbound(address: string): string {
  return isTentative(address)
    ? "is tentative: its interface has no carrier, or duplicate address detection has not succeeded"
    : "this machine does not have";
}

/** ENODEV means that the interface was removed while the sockets were being opened. */
function isUnavailable(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "EADDRNOTAVAIL" || code === "ENODEV";
}

/** Identifies the interface that has an address, or returns null if none has it. */
function zoneOf(address: string): string | null {
  const name = findLocalAddress(address)?.interfaceName;
  return name ? `${name} ${readInterface(name)?.index}` : null;
}
