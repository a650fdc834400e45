import assert from "node:assert/strict";
import { defineService } from "@corosync/service";

/** What the ledger's code reads besides its arguments. */
export interface Environment {
  readonly nodeId: number;
  /** A constant of the code, which a deployment changes without a new version. */
  fee(): number;
}

export interface Order {
  readonly id: number;
  /** What the command's value depends on. With a list of node ids, the value is 1 on those nodes, and otherwise 0. */
  readonly cause: readonly number[] | "nodeId" | "fee";
  /** Where the value shows. */
  readonly effect: "state" | "result" | "event" | "refusal" | "timer";
}

/** A line of the ledger, and what else a command has returned or emitted. */
export interface Receipt {
  readonly id: number;
  readonly index: number;
  readonly line: string;
  readonly value: number;
}

/**
 * A service whose state is its own history: a list of lines that only grows.
 *
 * @param hasDifferingHooks whether the upgrade and `membersChanged` depend on the fee too
 */
export function ledger(version: number, { nodeId, fee }: Environment, hasDifferingHooks: boolean) {
  const hookValue = () => (hasDifferingHooks ? fee() : 0);
  const valueFor = ({ cause }: Order) =>
    typeof cause === "string" ? { nodeId, fee: fee() }[cause] : Number(cause.includes(nodeId));
  return defineService({
    name: "ledger",
    id: 20,
    version,
    requireQuorum: true,
    initial: () => ({ lines: [] as string[] }),
    upgrades: version === 1 ? {} : { 2: ({ lines }) => ({ lines: [...lines, `upgrade=${hookValue()}`] }) },
    events: {} as { type: "booked" } & Receipt,
    commands: {
      book({ lines }, order: Order, { emit, timers }): Receipt {
        const { id, effect } = order;
        const valueIn = (place: Order["effect"]) => (effect === place ? valueFor(order) : 0);
        const line = `${id}=${valueIn("state")}`;
        const receipt = { id, index: lines.push(line) - 1, line };
        if (valueIn("refusal") % 2 === 1) throw new Error("refused");
        if (effect === "timer") timers.set(`${id}`, 50, "bookLater", order);
        emit({ type: "booked", ...receipt, value: valueIn("event") });
        return { ...receipt, value: valueIn("result") };
      },
    },
    timerCommands: {
      bookLater: ({ lines }, order: Order) => void lines.push(`timer ${order.id}=${valueFor(order)}`),
    },
    queries: { lines: ({ lines }) => lines },
    membersChanged: ({ lines }) => void lines.push(`members=${hookValue()}`),
  });
}

/** Everything that callers and subscribers have been told. No later answer may contradict it. */
export class Claims {
  /** The first claim about each subject, such as a line of the ledger. */
  readonly #claims = new Map<string, { readonly value: string; readonly source: string }>();
  /** The number of lines that the ledger is known to have. */
  length = 0;

  /** @param receipt null if the command has refused the order */
  answered(id: number, receipt: Receipt | null, source: string): void {
    this.#claim(`the result of order ${id}`, JSON.stringify(receipt), source);
    if (receipt === null) this.#claim(`the place of order ${id}`, "none", source);
    else this.#claimLine(receipt.index, receipt.line, source);
  }

  emitted(event: Receipt, source: string): void {
    this.#claim(`the event of order ${event.id}`, JSON.stringify(event), source);
    this.#claimLine(event.index, event.line, source);
  }

  /** @param lengthBefore `length` when the query began */
  read(lines: readonly string[], lengthBefore: number, source: string): void {
    for (const [index, line] of lines.entries()) this.#claimLine(index, line, source);
    assert.ok(lines.length >= lengthBefore, `line ${lines.length} was acknowledged, but ${source} lacks it`);
  }

  #claimLine(index: number, line: string, source: string): void {
    this.#claim(`line ${index}`, line, source);
    const id = Number.parseInt(line, 10);
    if (!Number.isNaN(id)) this.#claim(`the place of order ${id}`, `line ${index}`, source);
    this.length = Math.max(this.length, index + 1);
  }

  #claim(subject: string, value: string, source: string): void {
    const first = this.#claims.getOrInsert(subject, { value, source });
    if (first.value !== value)
      assert.fail(`${subject} has changed from ${first.value} in ${first.source} to ${value} in ${source}`);
  }
}
