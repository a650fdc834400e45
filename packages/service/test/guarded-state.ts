// Runs functions as transactions on a guarded state, without a service around them.
import { expect } from "vitest";
import { guardedCopyOf } from "../src/machine/transaction/copy.ts";
import { Transaction } from "../src/machine/transaction/transaction.ts";

export function guarded<T extends object>(state: T): { state: T } {
  return { state: guardedCopyOf(state) as T };
}

export function run<T extends object>(holder: { state: T }, command: (state: T) => unknown): void {
  const transaction = new Transaction(holder);
  try {
    command(holder.state);
    transaction.commit();
  } catch (error) {
    transaction.rollBack();
    throw error;
  }
}

export function failAfter<T extends object>(holder: { state: T }, change: (state: T) => unknown): void {
  const command = (state: T) => {
    change(state);
    throw new Error("refused");
  };
  expect(() => run(holder, command)).toThrow("refused");
}
