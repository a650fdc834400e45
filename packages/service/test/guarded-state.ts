// Runs functions as transactions on a guarded state, without a service around them.
import { expect } from "vitest";
import type { Step } from "../src/machine/changes/change-writer.ts";
import { guardedCopyOf } from "../src/machine/transaction/copy.ts";
import { Transaction } from "../src/machine/transaction/transaction.ts";

export function guarded<T extends object>(state: T): { state: T } {
  return { state: guardedCopyOf(state) as T };
}

/** Returns the record of the command, and its hash. */
export function run<T extends object>(holder: { state: T }, command: (state: T) => unknown) {
  const transaction = new Transaction(holder);
  try {
    command(holder.state);
    transaction.prepare();
  } catch (error) {
    transaction.rollBack();
    throw error;
  }
  const steps: Step[] = [];
  return { hash: transaction.commit(steps), steps };
}

export function failAfter<T extends object>(holder: { state: T }, change: (state: T) => unknown): void {
  const command = (state: T) => {
    change(state);
    throw new Error("refused");
  };
  expect(() => run(holder, command)).toThrow("refused");
}
