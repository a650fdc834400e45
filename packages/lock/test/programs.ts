// Programs with real clients and clocks of their own, on a `LockCluster`. Every step checks that no lock has two holders.
import { setImmediate as nextTurn } from "node:timers/promises";
import { ByteSpan } from "@corosync/codec";
import type { ServiceConnector } from "@corosync/engine";
import { TestConnector, TestNode } from "@corosync/engine/testing";
import { type AcquireOptions, type Clock, type Lock, Locks } from "@corosync/lock";
import { expect } from "vitest";
import type { LockCluster } from "./lock-cluster.ts";

export const STEP_MS = 250;

export let cluster: LockCluster;
/** The engines and the programs that do nothing at present. */
export const hanging = new Set<object>();
export const programs: Program[] = [];

/** A program with a clock of its own, which asks for the lock "a". */
export class Program implements Clock {
  readonly timers = new TestNode();
  readonly connector: TestConnector;
  readonly locks: Locks;
  readonly granted: Lock[] = [];
  readonly errors: unknown[] = [];
  readonly #unread: (() => void)[] = [];

  constructor(nodeId: number, names = ["a"]) {
    const connector = new TestConnector(cluster.node(nodeId).engine);
    this.connector = connector;
    const session: ServiceConnector["session"] = (handler) =>
      connector.session({
        ended: (error) => handler.ended(error),
        resume: async (connection, signal) => {
          await handler.resume(connection, signal);
          const onEvent = connection.onEvent!;
          connection.onEvent = (event) => {
            const copy = new ByteSpan(event.copy());
            this.#unread.push(() => onEvent(copy));
            this.read();
          };
        },
      });
    this.locks = new Locks({ session, shared: () => connector.shared() }, this);
    programs.push(this);
    for (const name of names) this.acquire(name);
  }

  get lock(): Lock | null {
    return this.granted[0] ?? null;
  }

  get held(): string[] {
    return this.granted.filter(({ held }) => held).map(({ name }) => name);
  }

  acquire(name: string, options?: AcquireOptions): void {
    this.locks.acquire(name, options).then(
      (lock) => this.granted.push(lock),
      (error) => this.errors.push(error),
    );
  }

  read(): void {
    if (!hanging.has(this)) for (const handle of this.#unread.splice(0)) handle();
  }

  nowMs = () => this.timers.nowMs;
  setTimer = (ms: number, expired: () => void) => this.timers.setTimer(ms, expired);
}

function requireOneHolder(): void {
  const held = programs.flatMap((program) => program.held);
  if (new Set(held).size < held.length) throw new Error("two programs hold the same lock");
}

/** Delivers what is under way. */
export async function exchange(): Promise<void> {
  const nodes = [...cluster.nodes.values()].filter((node) => !hanging.has(node));
  for (let quiet = 0; quiet < 12; quiet++) {
    for (const program of programs) program.read();
    await nextTurn();
    while (nodes.filter((node) => cluster.step(node)).length > 0) quiet = 0;
  }
  requireOneHolder();
}

export async function pass(ms: number): Promise<void> {
  await exchange();
  for (let passed = 0; passed < ms; passed += STEP_MS) {
    const clocks = [
      ...programs.map((p) => [p, p.timers] as const),
      ...[...cluster.nodes.values()].map((n) => [n, n] as const),
    ];
    const isDue = clocks.some(
      ([part, { timers, nowMs }]) => !hanging.has(part) && timers.some(({ atMs }) => atMs <= nowMs + STEP_MS),
    );
    for (const [part, timers] of clocks)
      if (hanging.has(part)) timers.nowMs += STEP_MS;
      else timers.pass(STEP_MS);
    if (isDue) await exchange();
  }
}

export async function form(...rings: number[][]): Promise<void> {
  cluster.form(...rings);
  await exchange();
}

/** Checks that a program gets its lock after this time, and not a step earlier. */
export async function expectGrantAfter(program: Program, ms: number): Promise<void> {
  await pass(ms - STEP_MS);
  expect(program.held).toEqual([]);
  await pass(STEP_MS);
  expect(program.held).toEqual(["a"]);
}

export async function tryAcquire(nodeId: number, name: string): Promise<boolean | null | "waits"> {
  const tried = new Program(nodeId, []).locks.tryAcquire(name).then((lock) => lock?.held ?? null);
  await exchange();
  return await Promise.race([tried, "waits" as const]);
}

/** Starts a test with these nodes, which form one ring. */
export function startWith(nodes: LockCluster): void {
  cluster = nodes;
  hanging.clear();
  programs.length = 0;
  cluster.form([...cluster.nodes.keys()]);
  cluster.settle();
}
