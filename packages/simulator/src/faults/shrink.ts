import type { Fault } from "./fault.ts";
import { leaveOut } from "./leave-out.ts";

/** Whether a run with these faults still fails in the same way. */
export type StillFails = (faults: readonly Fault[]) => Promise<boolean>;

/**
 * Looks for a shorter schedule that still fails. It leaves out ever smaller groups of faults, as long as
 * `stillFails` agrees, and then rounds the times of the rest. The result fails, but need not be the shortest.
 *
 * @param mayAsk whether `stillFails` may be asked once more
 */
export async function shrinkFaults(
  faults: readonly Fault[],
  stillFails: StillFails,
  mayAsk: () => boolean,
): Promise<readonly Fault[]> {
  let current = await leaveOut(faults, stillFails, mayAsk);
  for (const digits of [0, 1, 3]) {
    const rounded = current.map((fault) => roundFault(fault, digits));
    if (!mayAsk() || JSON.stringify(rounded) === JSON.stringify(current)) break;
    if (await stillFails(rounded)) {
      current = rounded;
      break;
    }
  }
  return current;
}

/** Rounds the numbers of a fault to `digits` places after the point; probabilities and rates keep three. */
function roundFault(fault: Fault, digits: number): Fault {
  const rounded = Object.entries(fault).map(([name, value]) => [
    name,
    typeof value === "number" ? Number(value.toFixed(name.endsWith("Ms") ? digits : 3)) : value,
  ]);
  return Object.fromEntries(rounded) as Fault;
}
