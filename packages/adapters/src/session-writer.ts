/**
 * Writes sessions so that a slow request cannot undo a logout.
 *
 * A request loads its session when it begins, and saves the session when it ends. If the user logs out in between, a
 * plain write would store the session again. So a save looks at the stored session, and writes only if the entry's
 * revision is still the same. A logout is then an ordinary delete, which needs no room and leaves no tombstone.
 *
 * A save can need a second attempt, which must not overtake a later write of the same program. The writes to one
 * session therefore wait for each other. Of several saves that are waiting, only the last one is sent.
 */
import { NotAppliedError, type ReplicatedMap, type WaitOptions } from "@corosync/replica";
import type { StoreMap } from "./store-map.ts";
import { newIncarnation, parseSession, type StoredSession, sessionText } from "./stored-session.ts";

/** A request to save a session. */
export interface Save {
  readonly json: string;
  readonly ttlMs: number;
  /** Decides whether the save may replace the stored session, or create the session if none is stored. */
  accepts(stored: StoredSession | undefined): boolean;
  /**
   * Set if the save only changes the data of an existing session. Saves with the same value have the same condition,
   * and do not change whether that condition holds.
   */
  readonly condition: string | undefined;
  /** Called when the save has been applied, before the next write begins. */
  saved?(incarnation: string | undefined): void;
}

/** The last write to a session that this program has requested. */
interface LastWrite {
  readonly result: Promise<boolean>;
  /** Holds the write while it is a save that has not begun. */
  readonly waiting: { save: Save | null };
}

type Send<Result> = (map: ReplicatedMap<string>, remaining: () => WaitOptions) => Promise<Result>;

export class SessionWriter {
  readonly #map: StoreMap<string>;
  readonly #lastWrites = new Map<string, LastWrite>();

  constructor(map: StoreMap<string>) {
    this.#map = map;
  }

  /** @returns false if the save did not accept the stored session */
  save(id: string, save: Save): Promise<boolean> {
    const last = this.#lastWrites.get(id);
    if (save.condition !== undefined && last?.waiting.save?.condition === save.condition) {
      last.waiting.save = save;
      return last.result;
    }
    const waiting: LastWrite["waiting"] = { save };
    return this.#enqueue(id, waiting, (map, remaining) => {
      const latest = waiting.save!;
      waiting.save = null;
      return saveSession(map, id, latest, remaining);
    });
  }

  async destroy(id: string): Promise<void> {
    await this.#enqueue(id, { save: null }, (map, remaining) => map.delete(id, remaining()));
  }

  /**
   * Sends a request after the writes that were requested earlier. The time spent waiting for them counts towards `waitMs`.
   * @param id the session whose writes come first, or null for all sessions
   */
  afterWrites<Result>(id: string | null, send: Send<Result>): Promise<Result> {
    const writes = id === null ? [...this.#lastWrites.values()] : [this.#lastWrites.get(id)];
    return this.#map.request(async (map, { waitMs }) => {
      const endMs = performance.now() + waitMs!;
      await Promise.allSettled(writes.map((write) => write?.result));
      return await send(map, () => {
        const leftMs = endMs - performance.now();
        if (leftMs > 0) return { waitMs: leftMs };
        const why = map.replicated.readOnlyReason?.message ?? "other writes to the session came first";
        throw new NotAppliedError("session store", `Timed out after waitMs: ${why}.`);
      });
    });
  }

  #enqueue(id: string, waiting: LastWrite["waiting"], send: Send<boolean>): Promise<boolean> {
    const result = this.afterWrites(id, send).finally(() => {
      if (this.#lastWrites.get(id)?.result === result) this.#lastWrites.delete(id);
    });
    this.#lastWrites.set(id, { result, waiting });
    return result;
  }
}

/** The first attempt trusts the local copy, so that a save usually takes one exchange of messages. */
async function saveSession(
  map: ReplicatedMap<string>,
  id: string,
  save: Save,
  remaining: () => WaitOptions,
): Promise<boolean> {
  for (let isCurrent = false; ; isCurrent = true) {
    // Unlike `sync`, `read` also waits for a touch that keeps the session from expiring.
    if (isCurrent) await map.read(id, remaining());
    const entry = map.getEntry(id);
    const stored = entry && parseSession(entry.value);
    if (!save.accepts(stored)) {
      if (isCurrent) return false;
      continue;
    }
    const incarnation = stored === undefined ? newIncarnation() : stored.incarnation;
    const update = {
      expectRevision: { [id]: entry?.revision ?? 0 },
      set: { [id]: sessionText(save.json, incarnation) },
      ttlMs: save.ttlMs,
    };
    // If another write intervenes during this call, a save that only changes data counts as made just before that write.
    if ((await map.update(update, remaining())) || (isCurrent && save.condition !== undefined)) {
      save.saved?.(incarnation);
      return true;
    }
  }
}
