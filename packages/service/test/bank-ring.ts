/** A bank on the in-memory ring, for the tests of transactions, idempotency keys, schemas and linearizable queries. */
import { randomUUID } from "node:crypto";
import { TestConnector } from "@corosync/engine/testing";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { onTestFinished } from "vitest";
import { defineService, type ServiceDefinition } from "../src/index.ts";
import { createDefinedClient } from "../src/internal.ts";
import { JournalRing, type journal } from "./journal-ring.ts";

/** The time after which a node restarts the process of a service that has hung. */
export const RESTART_MS = 250;

export interface Bank {
  accounts: Map<string, number>;
  lines: unknown[];
}

export type BankOptions = Partial<ServiceDefinition<Bank>>;

const base = defineService({
  // The ring's disks and status keys are those of the service "journal".
  name: "journal",
  id: 20,
  requireQuorum: true,
  initial: (): Bank => ({ accounts: new Map([["ann", 100]]), lines: [] }),
  events: {} as { type: "added"; line: unknown },
  commands: {
    add({ lines }, line: unknown, { emit }) {
      emit({ type: "added", line });
      return lines.push(line);
    },
    note: ({ lines }, line: unknown) => lines.push(line),
    /** Changes the state, the timers and the events before it checks the balance. */
    withdraw({ accounts, lines }, amount: number, { emit, timers }) {
      const left = accounts.get("ann")! - amount;
      accounts.set("ann", left);
      lines.push(`withdrawn ${amount}`);
      emit({ type: "added", line: `withdrawn ${amount}` });
      timers.cancel("reminder");
      timers.set("receipt", 100, "add", `receipt ${amount}`);
      if (left >= 0) return left;
      throw Object.assign(new Error("The balance is too low."), { code: "LOW", data: { missing: -left } });
    },
    deposit: ({ accounts }, amount: number) => void accounts.set("ann", accounts.get("ann")! + amount),
    later: (_state, timer: { key: string; ms: number; command: string; argument?: unknown }, { timers }) =>
      timers.set(timer.key, timer.ms, timer.command as "add", timer.argument),
    cancel: (_state, key: string, { timers }) => timers.cancel(key),
    draw({ lines }) {
      const drawn = [Math.random(), randomUUID(), crypto.randomUUID(), Date.now(), new Date()];
      lines.push(drawn);
      return drawn;
    },
    /** Does whatever a test has given as `commands.custom`. */
    custom: (_state, _argument?: unknown): unknown => undefined,
  },
  queries: {
    all: ({ lines }) => lines,
    balance: ({ accounts }) => accounts.get("ann"),
    echo: (_state, argument: unknown) => argument,
    /** Does whatever a test has given as `queries.inspect`. */
    inspect: (): unknown => undefined,
  },
});

export type Teller = ReturnType<typeof base.createClient>;

/** The given commands and queries are added to the bank's own. The bank requires quorum unless it has a `merge`. */
export function bank(options: BankOptions = {}) {
  const { definition } = base;
  return defineService({
    ...definition,
    ...options,
    requireQuorum: options.merge === undefined,
    commands: { ...definition.commands, ...options.commands },
    queries: { ...definition.queries, ...options.queries },
  } as ServiceDefinition) as unknown as ReturnType<typeof journal>;
}

/** Keeps the first part, and adds the lines that only other parts have. */
export const unite: NonNullable<BankOptions["merge"]> = (parts) => ({
  accounts: parts[0].state.accounts,
  lines: [...new Set(parts.flatMap(({ state }) => state.lines))],
});

export function schemaOf(validate: StandardSchemaV1.Props["validate"]): StandardSchemaV1<unknown, never> {
  return { "~standard": { version: 1, vendor: "test", validate } } as StandardSchemaV1<unknown, never>;
}

/** Resolves with the result or the error of a call. */
export const outcomeOf = (call: Promise<unknown>): Promise<unknown> => call.catch((error) => error);

/** Lets the clients send their requests and read their responses. */
export async function turns(): Promise<void> {
  for (let count = 0; count < 10; count++) await new Promise(setImmediate);
}

/** Returns an object that holds the result or the error of a call as soon as the call has ended. */
export function watch(call: Promise<unknown>): { outcome?: unknown } {
  const watched = {};
  void outcomeOf(call).then((outcome) => Object.assign(watched, { outcome }));
  return watched;
}

let lastRandom = 1000;

export class BankRing extends JournalRing {
  /** Starts three nodes, and forms their ring. */
  static of(options: BankOptions = {}): BankRing {
    const ring = new BankRing(bank(options));
    ring.form(...ring.nodeIds);
    return ring;
  }

  /** The node draws another seed for each entry, as a real node does. */
  override start(...[nodeId, options]: Parameters<JournalRing["start"]>): void {
    super.start(nodeId, options);
    Object.defineProperty(this.node(nodeId), "random", { get: () => ++lastRandom });
  }

  /**
   * Opens a connection of its own to a node. The client's definition has no schemas, and its calls never time out.
   * `reconnect` breaks the connection, and connects to the engine that runs on the node by then.
   */
  connect(nodeId: number, timeOfDayMs = () => this.node(nodeId).nowMs) {
    const open = () => new TestConnector(this.node(nodeId).engines[0]!, () => this.flows && this.settle());
    const connector = open();
    const { schemas: _, ...definition } = this.service.definition;
    const clock = { setTimer: () => undefined, timeOfDayMs, monotonicMs: timeOfDayMs };
    const teller = createDefinedClient(definition, connector, clock) as Teller;
    onTestFinished(() => connector.close());
    return { teller, reconnect: () => connector.break(open()) };
  }

  teller(nodeId: number): Teller {
    return this.connect(nodeId).teller;
  }

  /** Kills all nodes and starts them again, so that each replays its journal. */
  crashAll(service = this.service): void {
    for (const nodeId of this.nodeIds) this.start(nodeId, { service });
    this.form(...this.nodeIds);
  }

  /** Returns each node's answer to the query `all`. */
  allLines(): Promise<unknown[][]> {
    return Promise.all(this.nodeIds.map((nodeId) => this.teller(nodeId).all()));
  }

  /** Collects the lines of the events on a node. */
  async events(nodeId: number): Promise<unknown[]> {
    const lines: unknown[] = [];
    const subscription = await this.teller(nodeId).subscribe();
    subscription.on("added", ({ line }) => lines.push(line));
    // The connection is closed at the end of the test.
    subscription.on("error", () => undefined);
    return lines;
  }

  /** The status key `errors` of each node. */
  get errorCounts(): unknown[] {
    return this.nodeIds.map((nodeId) =>
      this.node(nodeId).map.number("runtime.defined_services.journal.errors"),
    );
  }
}

export const onAllNodes = <Value>(value: Value): Value[] => [value, value, value];
