import { defineService, type ServiceDefinition } from "@corosync/service";
import { describe, expect, it } from "vitest";
import { describeFunctions } from "../src/checkers/service-functions.ts";
import { simulateService } from "../src/index.ts";

interface State {
  isBroken: boolean;
}

const breakState = (state: State) => void Object.assign(state, { isBroken: true });
const serviceWith = (callbacks: Pick<ServiceDefinition<State>, "callerLeft" | "membersChanged"> = {}) =>
  defineService({
    name: "fragile",
    id: 20,
    requireQuorum: true,
    initial: (): State => ({ isBroken: false }),
    commands: {
      keep: () => undefined,
      damage: (state, _argument: unknown) => breakState(state),
      damageLater: (_state, id: number, { timers }) => timers.set("later", 10, "damage", id),
      crash: (_state, _id: number) => (null as unknown as string).length,
    },
    ...callbacks,
  });
const options = {
  seeds: [1],
  nodeCount: 1,
  durationMs: 2000,
  faults: [],
  check({ isBroken }: State) {
    if (isBroken) throw new Error("The state is broken.");
  },
};

describe("the error of a failed simulation", () => {
  it("names the node, the time, the command and its argument", async () => {
    const run = simulateService(serviceWith(), {
      ...options,
      operate: (client) => client.damage({ ids: new Set([7]) }),
    });
    await expect(run).rejects.toThrow(
      /^The state is broken\.\nThis happened on node 1 at [1-9]\d* ms of virtual time, after the command damage\({ ids: Set\(1\) { 7 } }\) from node 1\.\nTo repeat/,
    );
  });

  it("shows the Temporal values in an argument", async () => {
    const argument = new Map([["a", { due: Temporal.PlainDate.from("2027-01-08") }]]);
    const run = simulateService(serviceWith(), { ...options, operate: (client) => client.damage(argument) });
    await expect(run).rejects.toThrow('{ due: Temporal.PlainDate "2027-01-08" }');
  });

  it("shortens a long argument", async () => {
    const run = simulateService(serviceWith(), {
      ...options,
      operate: (client) => client.damage("x".repeat(5000)),
    });
    await expect(run).rejects.toThrow(/damage\('x{499}…\)/);
  });

  it("names a timer", async () => {
    const run = simulateService(serviceWith(), { ...options, operate: (client) => client.damageLater(7) });
    await expect(run).rejects.toThrow('after the command damage(7) of the timer "later"');
  });

  it.each([
    ["callerLeft", "after callerLeft for a caller on node 1."],
    ["membersChanged", "after membersChanged for the nodes 1."],
  ])("names %s", async (name, text) => {
    const service = serviceWith({ [name]: breakState });
    await expect(
      simulateService(service, { ...options, operate: (client) => client.keep() }),
    ).rejects.toThrow(text);
  });

  it("names an upgrade", async () => {
    const upgradeFrom = serviceWith();
    const service = defineService({
      name: "fragile",
      id: 20,
      requireQuorum: true,
      version: 2,
      initial: (): State => ({ isBroken: false }),
      upgrades: { 2: (): State => ({ isBroken: true }) },
      commands: { keep: () => undefined },
    });
    const run = simulateService(service, { ...options, upgradeFrom, operate: (client) => client.keep() });
    await expect(run).rejects.toThrow("after merge or an upgrade");
  });

  it("names the argument of a command that has a bug", async () => {
    const run = simulateService(serviceWith(), { ...options, operate: (client) => client.crash(7) });
    await expect(run).rejects.toThrow("after the command crash(7) from node 1.");
  });

  it("names the node and the time of a failed operation", async () => {
    const run = simulateService(serviceWith(), { ...options, operate: () => Promise.reject("wrong") });
    await expect(run).rejects.toThrow(
      /^wrong\nThis happened on node 1 at \d+ ms of virtual time, in operate\./,
    );
  });

  it("names only the last of many functions", () => {
    const activities = Array.from({ length: 12 }, () => ({ type: "membersChanged" as const, members: [] }));
    const text = describeFunctions({ task: { type: "ping" }, timers: [], activities, followsRebuild: false });
    expect(text).toMatch(/^2 other functions(, then membersChanged for the nodes ){10}$/);
  });
});
