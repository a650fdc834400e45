import { isAbsent } from "../reconnecting-session.ts";

/** Distinguishes a service that the executive was started without from an executive that has stopped. */
export class OptionalServices {
  readonly #isRunning: (signal: AbortSignal) => Promise<boolean>;
  /** The services that have answered before. If one of them disappears, the executive is shutting down. */
  readonly #present = new Set<string>();

  /** @param isRunning whether any service of the executive accepts a new connection */
  constructor(isRunning: (signal: AbortSignal) => Promise<boolean>) {
    this.#isRunning = isRunning;
  }

  /** Returns the answer to a request, or null if the executive runs without that service. */
  async ask<T>(service: string, request: Promise<T>, signal: AbortSignal): Promise<T | null> {
    try {
      const answer = await request;
      this.#present.add(service);
      return answer;
    } catch (error) {
      const mayBeOmitted = isAbsent(error) && !this.#present.has(service);
      if (mayBeOmitted && (await this.#isRunning(signal))) return null;
      throw error;
    }
  }
}
