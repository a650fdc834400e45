import * as v from "valibot";
import type { Fault, FaultKind } from "./fault.ts";

const HOUR_MS = 3_600_000;

// The message of each schema describes the expected value.
const upTo = (max: number, min = 0) =>
  v.message(v.pipe(v.number(), v.minValue(min), v.maxValue(max)), `a number from ${min} to ${max}`);
const time = upTo(1e6 * HOUR_MS);
const probability = upTo(1);
const passesBytes = v.optional(upTo(65_535));
const flag = v.boolean("true or false");

/** The faults of network and links. */
const CONDITIONS = {
  delayMs: v.optional(upTo(HOUR_MS)),
  jitterMs: v.optional(upTo(HOUR_MS)),
  loss: v.optional(probability),
  duplication: v.optional(probability),
  reordering: v.optional(probability),
  corruption: v.optional(probability),
};

/** The fields of each kind, besides `kind`, `atMs` and `forMs`. */
function faultFields(nodeCount: number): Record<FaultKind, v.ObjectEntries> {
  const id = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(nodeCount));
  const node = v.message(id, `a node from 1 to ${nodeCount}`);
  const nodes = v.message(v.array(id), `a list of nodes from 1 to ${nodeCount}`);
  const sides = v.message(v.array(v.array(id)), `a list of lists of nodes from 1 to ${nodeCount}`);
  return {
    partition: { sides },
    cut: { from: nodes, to: nodes, loss: CONDITIONS.loss, link: v.optional(upTo(7)), passesBytes },
    network: CONDITIONS,
    link: { link: upTo(7), nodes, ...CONDITIONS, passesBytes },
    pause: { node },
    slow: { node, packetMs: upTo(1000) },
    disk: { node, writeMs: time },
    clock: { node, rate: upTo(10, 0.1) },
    full: { node, refuses: flag },
    crash: { node, forgets: flag },
    kill: { node },
    reject: { from: nodes, to: nodes, link: v.nullable(upTo(7)), dropsOutput: v.optional(flag) },
    blackout: {},
    leave: { node },
  };
}

/**
 * Reads a fault schedule: a JSON array of faults, as `Fault` describes them.
 * @param from its name in messages
 * @param durationMs length of the run: a fault that begins later would never happen
 * @throws Error that names the fault and its field
 */
export function parseSchedule(text: string, from: string, nodeCount: number, durationMs: number): Fault[] {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    // The error message quotes the offending input, which may contain line breaks.
    const reason = (error as Error).message.replaceAll(/\s+/g, " ");
    throw new Error(`${from}: not JSON: ${reason}`, { cause: error });
  }
  if (!Array.isArray(parsed)) throw new Error(`${from}: must be an array of faults`);
  // Shortened schedules have whole milliseconds.
  const lastMs = Math.ceil(durationMs);
  return parsed.map((item: unknown, index) => {
    const where = `${from}: fault ${index + 1}`;
    const fault = checkedFault(item, where, nodeCount);
    if (fault.atMs > lastMs)
      throw new Error(`${where}: atMs must be within the run, which takes ${lastMs} ms, not ${fault.atMs}`);
    return fault;
  });
}

/** @throws Error that begins with `where`, and names the invalid field */
export function checkedFault(item: unknown, where: string, nodeCount: number): Fault {
  if (!v.is(v.object({}), item)) throw new Error(`${where}: must be an object`);
  const fields = faultFields(nodeCount);
  const kinds = Object.keys(fields) as FaultKind[];
  if (!v.is(v.object({ kind: v.picklist(kinds) }), item))
    throw new Error(`${where}: kind must be one of ${kinds.join(", ")}`);
  const schema = v.strictObject({ kind: v.string(), atMs: time, forMs: time, ...fields[item.kind] });
  const { issues } = v.safeParse(schema, item);
  if (issues === undefined) return item as Fault;
  // A misspelled field is both unknown and missing, and the name that was written is the better hint.
  const unknown = issues.find(({ expected }) => expected === "never");
  const { type, path, message } = unknown ?? issues[0];
  const name = path![0].key;
  if (type !== "strict_object") throw new Error(`${where}: ${name} must be ${message}`);
  throw new Error(`${where}: ${unknown ? "unknown" : "missing"} field ${name} for the kind ${item.kind}`);
}

/** Formats a schedule on one line, for use in a command. */
export function formatSchedule(faults: readonly Fault[]): string {
  return JSON.stringify(faults);
}
