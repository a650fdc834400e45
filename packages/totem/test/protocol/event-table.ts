import { describe, expect, it } from "vitest";
import { gatherReasonName, ringIn, type ScriptedRing, type ScriptedRingOptions } from "./scripted-ring.ts";

/** One row of the event tables of spec totem section 12. */
export interface EventRow {
  /** The event, in the words of the table. */
  readonly event: string;
  readonly action: string;
  /** "same", or the states entered in order, a GATHER with its reason: "GATHER(tokenLostInRecovery)". */
  readonly next: string;
  readonly options?: ScriptedRingOptions;
  when(ring: ScriptedRing): void;
  /** Checks the effects of the action. For "ignored", the table itself checks that nothing happened. */
  expected?(ring: ScriptedRing): void;
}

type State = "operational" | "gather" | "commit" | "recovery";

export function eventTable(section: string, state: State, rows: readonly EventRow[]): void {
  describe(`spec totem ${section}, ${state.toUpperCase()}`, () => {
    for (const row of rows) {
      it(`${row.event} | ${row.action} | ${row.next}`, () => {
        const ring = ringIn(state, row.options);
        expect(ring.ring.state).toBe(state);
        row.when(ring);
        if (row.next === "same") {
          expect(ring.ring.state).toBe(state);
          expect(ring.gatherReasons).toEqual([]);
        } else {
          expect(enteredStates(ring)).toBe(row.next);
          const lastEntered = row.next.split(" ").at(-1);
          const withoutReason = lastEntered?.replace(/\(.*/, "");
          expect(ring.ring.state).toBe(withoutReason?.toLowerCase());
        }
        if (row.action === "ignored") expect(ring.trace).toEqual([]);
        expect(ring.malformed).toEqual([]);
        row.expected?.(ring);
      });
    }
  });
}

/** The states entered, according to the log. */
function enteredStates(ring: ScriptedRing): string {
  return ring.logs
    .flatMap((line) => {
      const match = /entering (\w+) state(?: from (\d+))?/.exec(line);
      if (!match) return [];
      const [, state, reason] = match;
      return reason === undefined ? state : `${state}(${gatherReasonName(Number(reason))})`;
    })
    .join(" ");
}
