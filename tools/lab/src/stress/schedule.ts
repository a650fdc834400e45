import { SeededRandom } from "@corosync/simulator/seeded-random";

/** A temporary fault of some hosts. Host numbers count from 1. */
export type Fault =
  /** SIGKILL to the daemons; they are started again at the end. */
  | { readonly kind: "kill"; readonly hosts: readonly number[] }
  /** SIGTERM to the daemons; they are started again at the end. */
  | { readonly kind: "leave"; readonly hosts: readonly number[] }
  /** SIGSTOP to the daemons, SIGCONT at the end. */
  | { readonly kind: "pause"; readonly hosts: readonly number[] }
  /** The parts do not hear each other. */
  | { readonly kind: "cut"; readonly parts: readonly (readonly number[])[] }
  /** A fraction of what arrives at the hosts is lost. */
  | { readonly kind: "loss"; readonly hosts: readonly number[]; readonly fraction: number };

export interface ScheduledFault {
  readonly fault: Fault;
  /** The time since the start of the run. */
  readonly startMs: number;
  readonly endMs: number;
}

export interface ScheduleOptions {
  readonly seed: number;
  readonly hostCount: number;
  readonly durationMs: number;
  readonly tokenTimeoutMs: number;
}

/** Lengths as multiples of the token timeout, shortest and longest. */
const LENGTHS: Readonly<Record<Fault["kind"], readonly [number, number]>> = {
  kill: [0.2, 4],
  leave: [0.2, 3],
  pause: [0.1, 2],
  cut: [0.5, 5],
  loss: [1, 6],
};
const GAP: readonly [number, number] = [0, 4];
const FRACTION: readonly [number, number] = [0.02, 0.25];

/** Two lists of faults that run in parallel. Within a list, faults run one at a time. */
export interface FaultSchedule {
  readonly processes: readonly ScheduledFault[];
  readonly network: readonly ScheduledFault[];
}

/** A schedule whose faults are over when the run is. The same options give the same schedule. */
export function faultSchedule(options: ScheduleOptions): FaultSchedule {
  return {
    processes: track(options, new SeededRandom(options.seed), processFault),
    network: track(options, new SeededRandom(~options.seed), networkFault),
  };
}

function track(
  { hostCount, durationMs, tokenTimeoutMs }: ScheduleOptions,
  random: SeededRandom,
  next: (random: SeededRandom, hosts: number[]) => Fault,
): ScheduledFault[] {
  const faults: ScheduledFault[] = [];
  const length = (range: readonly [number, number]) => Math.round(between(random, range) * tokenTimeoutMs);
  let time = 0;
  for (;;) {
    const hosts = random.shuffled(Array.from({ length: hostCount }, (_, index) => index + 1));
    const fault = next(random, hosts);
    const startMs = time + length(GAP);
    time = startMs + length(LENGTHS[fault.kind]);
    if (time > durationMs) return faults;
    faults.push({ fault, startMs, endMs: time });
  }
}

/** @param hosts all of them in random order */
function processFault(random: SeededRandom, hosts: number[]): Fault {
  const draw = random.next();
  const victims = hosts.slice(0, random.next() < 0.25 ? 2 : 1);
  if (draw < 0.4) return { kind: "kill", hosts: victims };
  if (draw < 0.55) return { kind: "leave", hosts: victims };
  return { kind: "pause", hosts: victims };
}

function networkFault(random: SeededRandom, hosts: number[]): Fault {
  if (random.next() < 0.5) {
    const fraction = Math.round(between(random, FRACTION) * 100) / 100;
    return { kind: "loss", hosts: hosts.slice(0, 1 + random.below(hosts.length)), fraction };
  }
  const first = 1 + random.below(hosts.length - 1);
  const parts = [hosts.slice(0, first), hosts.slice(first)];
  const [, rest = []] = parts;
  if (rest.length > 1 && random.next() < 0.3) parts.splice(1, 1, rest.slice(0, 1), rest.slice(1));
  return { kind: "cut", parts };
}

export function describeFault(fault: Fault): string {
  switch (fault.kind) {
    case "cut":
      return `cut ${fault.parts.map((part) => part.join(",")).join(" | ")}`;
    case "loss":
      return `lose ${fault.fraction} at ${fault.hosts.join(",")}`;
    default:
      return `${fault.kind} ${fault.hosts.join(",")}`;
  }
}

function between(random: SeededRandom, [low, high]: readonly [number, number]): number {
  return low + random.next() * (high - low);
}
