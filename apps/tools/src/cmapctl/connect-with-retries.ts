import { setTimeout as pause } from "node:timers/promises";
import { CsError } from "@corosync/client";

const RETRIES = 10;

/** Connects to an executive that may not be ready yet, with ten retries a second apart (spec config 12.2). */
export async function connectWithRetries<T>(connect: () => Promise<T>, pauseMs = 1000): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await connect();
    } catch (error) {
      const starting = error instanceof CsError && error.code === "CS_ERR_TRY_AGAIN";
      if (!starting || retries === RETRIES) throw error;
    }
    await pause(pauseMs);
  }
}
