import type { Fault, FaultKind } from "./fault.ts";

/** Checks a field of a fault. Returns null if it is valid, and otherwise describes the expected value. */
type Check = (value: unknown, nodeCount: number) => string | null;

const HOUR_MS = 3_600_000;

const isNode = (value: unknown, nodeCount: number): boolean =>
  Number.isInteger(value) && (value as number) >= 1 && (value as number) <= nodeCount;
const isNodes = (value: unknown, nodeCount: number): boolean =>
  Array.isArray(value) && value.every((id) => isNode(id, nodeCount));

const upTo =
  (max: number, min = 0): Check =>
  (value) =>
    typeof value === "number" && value >= min && value <= max ? null : `a number from ${min} to ${max}`;
const time = upTo(1e6 * HOUR_MS);
const probability = upTo(1);
const flag: Check = (value) => (typeof value === "boolean" ? null : "true or false");
const node: Check = (value, count) => (isNode(value, count) ? null : `a node from 1 to ${count}`);
const nodes: Check = (value, count) => (isNodes(value, count) ? null : `a list of nodes from 1 to ${count}`);
const sides: Check = (value, count) =>
  Array.isArray(value) && value.every((side) => isNodes(side, count))
    ? null
    : `a list of lists of nodes from 1 to ${count}`;

/** The faults of network and links. */
const CONDITIONS: Readonly<Record<string, Check>> = {
  delayMs: upTo(HOUR_MS),
  jitterMs: upTo(HOUR_MS),
  loss: probability,
  duplication: probability,
  reordering: probability,
  corruption: probability,
};

/** The fields that each kind must have, besides `kind`, `atMs` and `forMs`. */
const FIELDS: Readonly<Record<FaultKind, Readonly<Record<string, Check>>>> = {
  partition: { sides },
  cut: { from: nodes, to: nodes },
  network: {},
  link: { link: upTo(7), nodes },
  pause: { node },
  slow: { node, packetMs: upTo(1000) },
  disk: { node, writeMs: time },
  clock: { node, rate: upTo(10, 0.1) },
  full: { node, refuses: flag },
  crash: { node, forgets: flag },
  kill: { node },
  reject: { from: nodes, to: nodes, link: (value, count) => (value === null ? null : upTo(7)(value, count)) },
  blackout: {},
  leave: { node },
};

/** The fields that some kinds may have as well. */
const OPTIONAL: Readonly<Partial<Record<string, Readonly<Record<string, Check>>>>> = {
  network: CONDITIONS,
  link: { ...CONDITIONS, passesBytes: upTo(65_535) },
  reject: { dropsOutput: flag },
};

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
    const fault = checked(item, where, nodeCount);
    if (fault.atMs > lastMs)
      throw new Error(`${where}: atMs must be within the run, which takes ${lastMs} ms, not ${fault.atMs}`);
    return fault;
  });
}

function checked(item: unknown, where: string, nodeCount: number): Fault {
  if (typeof item !== "object" || item === null) throw new Error(`${where}: must be an object`);
  const fields = new Map<string, unknown>(Object.entries(item));
  const kind = fields.get("kind");
  if (typeof kind !== "string" || !Object.hasOwn(FIELDS, kind))
    throw new Error(`${where}: kind must be one of ${Object.keys(FIELDS).join(", ")}`);
  const required = { atMs: time, forMs: time, ...FIELDS[kind as FaultKind] };
  const allowed: Record<string, Check> = { ...required, ...OPTIONAL[kind] };
  for (const [name, value] of fields) {
    if (name === "kind") continue;
    if (!Object.hasOwn(allowed, name))
      throw new Error(`${where}: unknown field ${name} for the kind ${kind}`);
    const wanted = allowed[name]!(value, nodeCount);
    if (wanted !== null) throw new Error(`${where}: ${name} must be ${wanted}`);
  }
  for (const name of Object.keys(required))
    if (!fields.has(name)) throw new Error(`${where}: missing field ${name} for the kind ${kind}`);
  return item as Fault;
}

/** Formats a schedule on one line, for use in a command. */
export function formatSchedule(faults: readonly Fault[]): string {
  return JSON.stringify(faults);
}
