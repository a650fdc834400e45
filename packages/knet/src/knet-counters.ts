import type { Traffic } from "./link.ts";

/** Timing statistics of one kind of operation, in ns. */
export class WorkTimes {
  minNs = Number.POSITIVE_INFINITY;
  maxNs = 0;
  meanNs = 0;
  #count = 0;

  /** Records the duration of one operation, given in ms. */
  add(durationMs: number): void {
    const ns = Math.round(durationMs * 1e6);
    this.#count++;
    this.minNs = Math.min(this.minNs, ns);
    this.maxNs = Math.max(this.maxNs, ns);
    this.meanNs += (ns - this.meanNs) / this.#count;
  }

  /** Resets the statistics. The minimum and the maximum both restart at 0, as in C. */
  clear(): void {
    this.minNs = 0;
    this.maxNs = 0;
    this.meanNs = 0;
    this.#count = 0;
  }
}

/** Counts compressed or decompressed messages. */
class CompressionCounters {
  packets = 0;
  originalBytes = 0;
  compressedBytes = 0;
  readonly times = new WorkTimes();

  add(originalBytes: number, compressedBytes: number, durationMs: number): void {
    this.packets++;
    this.originalBytes += originalBytes;
    this.compressedBytes += compressedBytes;
    this.times.add(durationMs);
  }

  clear(): void {
    this.packets = 0;
    this.originalBytes = 0;
    this.compressedBytes = 0;
    this.times.clear();
  }
}

/** Counts sealed or opened frames. */
class CryptCounters {
  packets = 0;
  readonly times = new WorkTimes();

  clear(): void {
    this.packets = 0;
    this.times.clear();
  }
}

/** Counters of a node for all its links together (spec knet 14.3). */
export class KnetCounters {
  /** Multicast messages. They count as sent to the sender too, although no link carries them there. */
  readonly toSelf: Traffic = { packets: 0, bytes: 0 };
  /** Messages that were sent uncompressed although compression is configured. */
  txUncompressedPackets = 0;
  readonly txCompressed = new CompressionCounters();
  readonly rxCompressed = new CompressionCounters();
  /** Bytes that sealing has added to messages. */
  txCryptOverheadBytes = 0;
  readonly txCrypt = new CryptCounters();
  readonly rxCrypt = new CryptCounters();
  /** Data frames that were not fresh, including the duplicates that the links make by design. */
  rxNotFreshPackets = 0;

  /** Sets all counters to zero. */
  clear(): void {
    this.toSelf.packets = 0;
    this.toSelf.bytes = 0;
    this.txUncompressedPackets = 0;
    this.txCryptOverheadBytes = 0;
    this.rxNotFreshPackets = 0;
    for (const part of [this.txCompressed, this.rxCompressed, this.txCrypt, this.rxCrypt]) part.clear();
  }
}
