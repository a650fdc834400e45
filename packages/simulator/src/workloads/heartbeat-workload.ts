import { ByteSpan } from "@corosync/codec";
import { requestHeader, type ServiceEngine, type ServiceHost } from "@corosync/engine";
import { SeededRandom } from "../runtime/seeded-random.ts";
import type { Workload } from "./workload.ts";

/** Some heartbeats take several packets. */
const PAYLOAD_BYTES_MAX = 4000;

/**
 * A service that multicasts at any time, unlike the built-in ones, which are mostly silent during a synchronization.
 * The ring's checkers follow its messages like all others.
 */
export class HeartbeatWorkload implements Workload {
  readonly #random: SeededRandom;
  #hasEnded = false;

  /** @param intervalMs the mean time between two heartbeats of a node */
  constructor(
    seed: number,
    readonly intervalMs: number,
  ) {
    this.#random = new SeededRandom(seed ^ 0xbea7);
  }

  engines(): readonly ServiceEngine[] {
    let host: ServiceHost;
    let cancelBeats: () => void = () => undefined;
    const engine: ServiceEngine = {
      id: 63,
      name: "heartbeat",
      description: "heartbeat",
      subsystem: "SERV",
      ipcName: null,
      unloadPriority: 1,
      requests: [],
      messages: [() => undefined],
      sync: null,
      start: (given) => {
        host = given;
        this.#beatRepeatedly(host);
      },
      // A synchronization is so short that the timer alone would rarely meet each of its steps.
      configurationChanged: () => {
        cancelBeats();
        cancelBeats = host.afterToken(() => {
          if (this.#random.chance(0.5)) this.#beat(host);
          return !host.synchronizing;
        });
      },
    };
    return [engine];
  }

  start(): void {}

  end(): void {
    this.#hasEnded = true;
  }

  async settled(): Promise<void> {}

  #beatRepeatedly(host: ServiceHost): void {
    host.setTimer(this.#random.exponential(this.intervalMs), () => {
      this.#beat(host);
      if (!this.#hasEnded) this.#beatRepeatedly(host);
    });
  }

  #beat(host: ServiceHost): void {
    if (this.#hasEnded) return;
    const payloadBytes = Math.floor(PAYLOAD_BYTES_MAX ** this.#random.next());
    host.multicast(0, new ByteSpan(new Uint8Array(requestHeader.size + payloadBytes)));
  }
}
