import { Script } from "node:vm";
import { SeededRandom } from "@corosync/simulator/seeded-random";
import { CheckFailure, type Target } from "../target.ts";
import type { Branch, BranchCounters } from "./branch-counters.ts";
import { mutateBytes } from "./mutate-bytes.ts";

/** The number of inputs between checks of time and memory. */
const BATCH = 64;
/** An input that repeatedly takes longer than this is a finding. */
const INPUT_MS_MAX = 1000;
/** A batch that takes longer than this counts as a hang. */
const BATCH_MS_MAX = 60_000;
/** The limit on the process's heap and array buffers after a batch. */
const MEMORY_BYTES_MAX = 1024 * 1024 * 1024;

/** An input and the error that it causes. */
export interface Finding {
  readonly target: string;
  readonly input: Uint8Array;
  readonly error: Error;
}

export interface CampaignResult {
  readonly executions: number;
  readonly seconds: number;
  readonly findings: readonly Finding[];
  /** The number of inputs that added coverage and were kept for further mutation. */
  readonly corpus: number;
  readonly features: FeatureMap;
}

export interface CampaignLimits {
  readonly seconds: number;
  readonly executions: number;
  /** Ends the campaign after this many different findings. */
  readonly findings: number;
}

/** Fuzzes one target with mutations of its seeds and of every input that has added coverage. */
export class Campaign {
  readonly #random: SeededRandom;
  readonly #features: FeatureMap;
  readonly #corpus: Uint8Array[] = [];
  readonly #findings = new Map<string, Finding>();
  #executions = 0;
  #current: Uint8Array = new Uint8Array(0);
  readonly #guarded: Script;
  readonly #batchMs: number;

  constructor(
    readonly target: Target,
    readonly counters: BranchCounters,
    seed: number,
    { batchMs = BATCH_MS_MAX }: { readonly batchMs?: number } = {},
  ) {
    this.#batchMs = batchMs;
    this.#random = new SeededRandom(seed);
    this.#features = new FeatureMap(counters);
    this.#guarded = new Script("globalThis.corosyncFuzzBatch()");
  }

  run(limits: CampaignLimits): CampaignResult {
    const startMs = performance.now();
    const endMs = startMs + limits.seconds * 1000;
    const first = this.target.seeds;
    for (let i = 0; i < first.length && performance.now() < endMs; i += BATCH) {
      const some = first.slice(i, i + BATCH);
      this.#inBatch(() => {
        for (const input of some) this.#execute(input);
      });
    }
    if (this.#corpus.length === 0) this.#corpus.push(new Uint8Array(0));
    while (
      performance.now() < endMs &&
      this.#executions < limits.executions &&
      this.#findings.size < limits.findings
    ) {
      const count = Math.min(BATCH, limits.executions - this.#executions);
      this.#inBatch(() => {
        for (let i = 0; i < count; i++) this.#execute(this.#nextInput());
      });
    }
    return {
      executions: this.#executions,
      seconds: (performance.now() - startMs) / 1000,
      findings: [...this.#findings.values()],
      corpus: this.#corpus.length,
      features: this.#features,
    };
  }

  #nextInput(): Uint8Array {
    const random = this.#random;
    // Pick a recent input half of the time, because those are the likeliest to lead to new coverage.
    const { length } = this.#corpus;
    const index = random.chance(1 / 2) ? random.below(length) : Math.max(0, length - 1 - random.below(16));
    const input = this.#corpus[index]!;
    const other = random.pick(this.#corpus);
    const own = random.chance(1 / 2) ? (this.target.mutate?.(input, other, random) ?? null) : null;
    if (own !== null) return own;
    const fields = this.target.fields?.(input) ?? [];
    return mutateBytes(input, { fields, values: this.target.values ?? [], other }, random);
  }

  /** Runs a batch with a timeout to catch endless loops, and checks memory use afterwards. */
  #inBatch(batch: () => void): void {
    (globalThis as { corosyncFuzzBatch?: () => void }).corosyncFuzzBatch = batch;
    try {
      this.#guarded.runInThisContext({ timeout: this.#batchMs });
    } catch (error) {
      if ((error as { code?: string }).code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
      this.#found(new CheckFailure(`does not terminate within ${this.#batchMs} ms`));
    }
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    if (heapUsed + arrayBuffers > MEMORY_BYTES_MAX)
      this.#found(new CheckFailure(`${heapUsed + arrayBuffers} bytes are in use afterwards`));
  }

  #execute(input: Uint8Array): void {
    this.#current = input;
    this.#executions++;
    this.counters.clear();
    const startMs = performance.now();
    try {
      this.target.run(input);
    } catch (error) {
      this.#found(error as Error);
    }
    if (performance.now() - startMs > INPUT_MS_MAX && this.#isSlow(input))
      this.#found(new CheckFailure(`takes more than ${INPUT_MS_MAX} ms`));
    if (this.#features.learn()) this.#corpus.push(input);
  }

  /** Distinguishes a slow input from a busy machine by measuring the CPU time of three more runs. */
  #isSlow(input: Uint8Array): boolean {
    for (let i = 0; i < 3; i++) {
      const before = process.cpuUsage();
      try {
        this.target.run(input);
      } catch {
        // The error has already been recorded.
      }
      const { user, system } = process.cpuUsage(before);
      if (user + system < INPUT_MS_MAX * 1000) return false;
    }
    return true;
  }

  /** Records a finding, keeping only the shortest input for each kind of error. */
  #found(error: Error): void {
    const kind = kindOf(error);
    const known = this.#findings.get(kind);
    if (known && known.input.length <= this.#current.length) return;
    this.#findings.set(kind, { target: this.target.name, input: this.#current.slice(), error });
  }
}

/** Classifies an error. Errors that differ only in numbers are of the same kind. */
export function kindOf(error: Error | null): string {
  return error === null ? "" : `${error.name}: ${error.message.replace(/[0-9][0-9a-f]*/g, "#")}`;
}

/** Maps a branch's hit count to a bucket. Reaching a new bucket counts as new coverage. */
const CLASS_OF_COUNT = new Uint8Array(256).map((_, count) =>
  count <= 3 ? (1 << count) >> 1 : count < 8 ? 8 : count < 16 ? 16 : count < 32 ? 32 : count < 128 ? 64 : 128,
);

/** Counts how often a campaign has taken each branch. */
export class FeatureMap {
  readonly #seen: Uint8Array;

  constructor(readonly counters: BranchCounters) {
    this.#seen = new Uint8Array(counters.hits.length);
  }

  /** Records the counts of the input just run, and returns whether it added coverage. */
  learn(): boolean {
    const { hits, branches } = this.counters;
    const seen = this.#seen;
    let isNew = false;
    for (let i = 0, count = branches.length; i < count; i++) {
      const hit = hits[i]!;
      if (hit === 0) continue;
      const kind = CLASS_OF_COUNT[hit]!;
      if ((seen[i]! & kind) !== 0) continue;
      seen[i]! |= kind;
      isNew = true;
    }
    return isNew;
  }

  /** The number of branches in files whose paths begin with one of these prefixes. */
  coverable(files: readonly string[]): number {
    return this.counters.branches.filter((branch) => isIn(branch, files)).length;
  }

  uncovered(files: readonly string[]): Branch[] {
    return this.counters.branches.filter((branch, i) => isIn(branch, files) && this.#seen[i] === 0);
  }
}

function isIn(branch: Branch, files: readonly string[]): boolean {
  return files.some((prefix) => branch.file.startsWith(prefix));
}
