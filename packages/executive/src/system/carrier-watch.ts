import { findLocalAddress, readCarrierDownCount } from "@corosync/host-network";

const POLL_MS = 2000;

/** The device that has an address, and the losses of carrier that it had counted when it was last read. */
interface Watched {
  readonly device: string;
  /** Null until the first read, which only sets the count to compare with. */
  downs: number | null;
}

/** The functions that examine the machine. Tests replace them. */
const SYSTEM = {
  deviceOf: (address: string) => findLocalAddress(address)?.interfaceName ?? null,
  downCount: readCarrierDownCount,
};

/**
 * Notices a loss of carrier however short it was, from the kernel's count. The count is read in Node's thread pool, so
 * the ring never waits for it.
 */
export class CarrierWatch {
  readonly #onLoss: (address: string, device: string) => void;
  readonly #system: typeof SYSTEM;
  #watched = new Map<string, Watched>();
  #timer: NodeJS.Timeout | undefined;
  #isReading = false;

  constructor(onLoss: (address: string, device: string) => void, system = SYSTEM) {
    this.#onLoss = onLoss;
    this.#system = system;
  }

  /** Watches the devices of these addresses, and no others. An address that no device has is left out. */
  watch(addresses: readonly string[]): void {
    const watched = new Map<string, Watched>();
    for (const address of addresses) {
      const known = this.#watched.get(address);
      const device = known?.device ?? this.#system.deviceOf(address);
      if (device !== null) watched.set(address, known ?? { device, downs: null });
    }
    this.#watched = watched;
    if (watched.size === 0) return;
    this.#timer ??= setInterval(() => void this.#poll(), POLL_MS).unref();
    void this.#poll();
  }

  close(): void {
    clearInterval(this.#timer);
    this.#watched = new Map();
  }

  async #poll(): Promise<void> {
    // A stalled disk can occupy the whole pool, and reads must not pile up meanwhile.
    if (this.#isReading) return;
    this.#isReading = true;
    for (const [address, watched] of this.#watched) {
      const downs = await this.#system.downCount(watched.device);
      // The device is gone. The next call of `watch` looks for the address again.
      if (downs === null) this.#watched.delete(address);
      else if (watched.downs !== null && downs > watched.downs) this.#onLoss(address, watched.device);
      watched.downs = downs;
    }
    this.#isReading = false;
  }
}
