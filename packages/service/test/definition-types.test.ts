/** The compiler checks these tests, in `npm run typecheck`. */
import { describe, expect, expectTypeOf, it } from "vitest";
import { type CommandContext, type DefinedService, defineService } from "../src/index.ts";

const BASE = { name: "counter", id: 20, requireQuorum: true, version: 3 };

interface V1 {
  count: number;
}
interface V2 {
  total: number;
}
interface V3 {
  totals: Map<string, number>;
}
interface Growing {
  count: number;
  lines?: string[];
}

const toV2 = (state: V1): V2 => ({ total: state.count });
const toV3 = (state: V2): V3 => ({ totals: new Map([["all", state.total]]) });

/** Infers the type of the state as `simulateService` does. */
const stateOf = <State>(service: DefinedService<State, unknown>) => service.stateType as State;

describe("an upgrade that keeps the state's type", () => {
  it("leaves that type to the commands", () => {
    const service = defineService({
      ...BASE,
      initial: (): Growing => ({ count: 0 }),
      upgrades: {
        2: (state) => ({ ...state, lines: [] }),
        3(state, { timers }) {
          expectTypeOf(state).toEqualTypeOf<Growing>();
          timers.set("first", 1, "next");
          // @ts-expect-error: there is no such command
          timers.set("first", 1, "nxet");
          return state;
        },
      },
      commands: { next: (state) => void expectTypeOf(state).toEqualTypeOf<Growing>() },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<Growing>();
  });

  it("may precede initial", () => {
    const service = defineService({
      ...BASE,
      upgrades: { 2: (state) => ({ ...state, lines: [] }), 3: (state) => ({ count: state.count }) },
      initial: (settings): Growing => ({ count: settings.size }),
      commands: { next: (state) => void expectTypeOf(state).toEqualTypeOf<Growing>() },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<Growing>();
  });

  it("may follow the commands", () => {
    const service = defineService({
      ...BASE,
      initial: (settings): Growing => ({ count: settings.size }),
      commands: { next: (state) => ++state.count },
      upgrades: { 2: (state) => ({ ...state, lines: [] }) },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<Growing>();
  });

  it("may be conditional, and the commands may declare their state", () => {
    const service = defineService({
      ...BASE,
      initial: (settings): Growing => ({ count: settings.size }),
      upgrades: BASE.version === 1 ? {} : { 2: (state) => ({ ...state, lines: ["upgraded"] }) },
      commands: { next: (state: Growing) => ++state.count },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<Growing>();
  });

  it("may be mixed with one that declares its state", () => {
    const service = defineService({
      ...BASE,
      version: 200,
      initial: (): Growing => ({ count: 0 }),
      upgrades: {
        2: (state) => ({ count: state.count }),
        3: (state) => ({ count: state.lines?.length ?? 0 }),
        4: (state: Growing) => ({ count: state.count }),
        5: (state) => ({ count: state.lines?.length ?? 0 }),
        200: (state) => ({ count: state.count }),
      },
      commands: { next: (state) => ++state.count },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<Growing>();
  });

  it("may have a large version", () => {
    defineService({
      ...BASE,
      version: 20270105,
      initial: () => ({ count: 0 }),
      upgrades: { 20270105: (state) => ({ count: state.count + 1 }) },
      commands: { next: (state) => ++state.count },
    });
  });
});

describe("an upgrade that changes the state's shape", () => {
  it("gives all other functions the union of the shapes", () => {
    const service = defineService({
      ...BASE,
      requireQuorum: false,
      initial: (): V1 => ({ count: 0 }),
      upgrades: { 2: toV2, 3: toV3 },
      commands: {
        next: (state) => void expectTypeOf(state).toEqualTypeOf<V1 | V2 | V3>(),
        // @ts-expect-error: the state may still have an older shape
        size: (state) => state.totals.size,
      },
      timerCommands: { sweep: (state) => void expectTypeOf(state).toEqualTypeOf<V1 | V2 | V3>() },
      queries: { read: (state) => void expectTypeOf(state).toEqualTypeOf<V1 | V2 | V3>() },
      merge: ([{ state }]) => state,
      callerLeft: (state) => void expectTypeOf(state).toEqualTypeOf<V1 | V2 | V3>(),
      membersChanged: (state) => void expectTypeOf(state).toEqualTypeOf<V1 | V2 | V3>(),
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<V1 | V2 | V3>();
  });

  it("requires a function that declares its state to accept all shapes", () => {
    const service = defineService({
      ...BASE,
      upgrades: { 2: toV2, 3: toV3 },
      initial: (settings): V1 => ({ count: settings.size }),
      commands: { next: (state: V1 | V2 | V3) => "total" in state },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<V1 | V2 | V3>();
    const rest = { ...BASE, initial: (): V1 => ({ count: 0 }), upgrades: { 2: toV2 } };
    // @ts-expect-error: the command also runs before the upgrade
    defineService({ ...rest, commands: { next: (state: V2) => state.total } });
  });

  it("needs no annotation for the first shape", () => {
    const service = defineService({
      ...BASE,
      initial: () => ({ count: 0 }),
      upgrades: { 2: (state) => ({ total: state.count }), 3: toV3 },
      commands: { next: (state) => ("total" in state ? ++state.total : 0) },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<V1 | V2 | V3>();
  });

  it("may precede initial without an annotation, and may skip versions", () => {
    const service = defineService({
      ...BASE,
      version: 7,
      upgrades: { 3: (state): V2 => ({ total: state.count }), 7: toV3 },
      initial: (settings): V1 => ({ count: settings.size }),
      commands: { next: (state) => ("total" in state ? ++state.total : 0) },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<V1 | V2 | V3>();
  });

  it("needs no annotation after an upgrade that has annotations", () => {
    const service = defineService({
      ...BASE,
      initial: (): V1 => ({ count: 0 }),
      upgrades: { 2: toV2, 3: (state) => ({ totals: new Map([["all", state.total]]) }) },
      commands: {},
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<V1 | V2 | V3>();
  });

  it("may be followed by upgrades that keep the shape", () => {
    const service = defineService({
      ...BASE,
      version: 5,
      initial: (): V1 => ({ count: 0 }),
      upgrades: { 2: (state) => state, 3: toV2, 4: (state) => ({ total: state.total + 1 }), 5: toV3 },
      commands: {},
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<V1 | V2 | V3>();
  });

  it("may only add a field", () => {
    type Stepping = { count: number; step: number };
    const service = defineService({
      ...BASE,
      initial: (): V1 => ({ count: 0 }),
      upgrades: { 2: (state): Stepping => ({ ...state, step: 2 }), 3: (state: Stepping) => state },
      commands: { next: (state) => state.count + ("step" in state ? state.step : 1) },
    });
    expectTypeOf(stateOf(service)).toEqualTypeOf<V1 | Stepping>();
  });

  it("may follow the commands if it has annotations", () => {
    defineService({
      ...BASE,
      initial: (): V1 => ({ count: 0 }),
      commands: { next: (state) => void expectTypeOf(state).toEqualTypeOf<V1 | V2 | V3>() },
      upgrades: { 2: toV2, 3: toV3 },
    });
  });

  it("must accept the shape of the version before", () => {
    const rest = { ...BASE, initial: (): V1 => ({ count: 0 }), commands: {} };
    // @ts-expect-error: version 1 has no total
    defineService({ ...rest, upgrades: { 2: toV3 } });
    // @ts-expect-error: version 2 has no count
    defineService({ ...rest, upgrades: { 2: toV2, 3: (state) => ({ sum: state.count }) } });
    defineService({
      ...rest,
      // @ts-expect-error: the compiler assumes the first shape for version 2, and must notice that this is wrong
      upgrades: { 2: (v1) => ({ total: v1.count }), 3: (v2) => ({ sum: v2.count }) },
    });
  });
});

it("a function that is spread into the definition gets the state's type", () => {
  const service = defineService({
    ...BASE,
    requireQuorum: false,
    initial: (): V1 => ({ count: 0 }),
    commands: {},
    ...(BASE.version > 1 && { merge: (parts) => parts[0].state }),
  });
  expectTypeOf(stateOf(service)).toEqualTypeOf<V1>();
});

it("mistakes with the state do not compile", () => {
  const rest = { ...BASE, initial: () => ({ count: 0 }), commands: {} };
  // @ts-expect-error: an upgrade must return an object
  defineService({ ...rest, upgrades: { 2: (state) => state.count } });
  // @ts-expect-error: an upgrade must return the state
  defineService({ ...rest, upgrades: { 2: (state) => void state.count++ } });
  // @ts-expect-error: an upgrade must be a function
  expect(() => defineService({ ...rest, upgrades: { 2: { count: 0 } } })).toThrow(TypeError);
  // @ts-expect-error: an upgrade must be synchronous
  expect(() => defineService({ ...rest, upgrades: { 2: async (state) => state } })).toThrow(TypeError);
  // @ts-expect-error: the field is misspelt
  defineService({ ...rest, upgrades: { 2: (state) => ({ count: state.cuont }) } });
  // @ts-expect-error: the field is misspelt
  defineService({ ...rest, upgrades: { 2: (state) => state }, commands: { next: (state) => state.cuont } });
  // @ts-expect-error: the option is misspelt
  expect(() => defineService({ ...rest, upgardes: {} })).toThrow(TypeError);
  // @ts-expect-error: the initial state lacks a field
  defineService({ ...rest, commands: { next: (state: V1 & V2) => state.total } });
});

describe("the library's event types", () => {
  type Added = { type: "added"; id: number };
  const rest = { ...BASE, initial: () => ({}), commands: {} };

  it("cannot be declared", () => {
    // @ts-expect-error: the type is reserved
    defineService({ ...rest, events: {} as Added | { type: "disconnected" } });
    // @ts-expect-error: the type is reserved
    defineService({ ...rest, events: {} as { type: "added" | "error" } });
  });

  it("cannot be emitted", () => {
    defineService({
      ...rest,
      events: {} as Added | { type: "removed" },
      commands: {
        add(_state, event: Added | { type: "removed" }, { emit }) {
          emit(event);
          emit({ type: "added", id: 1 });
          // @ts-expect-error: the type is reserved
          emit({ type: "stateLost" });
          // @ts-expect-error: the type is not declared
          emit({ type: "addde", id: 1 });
          // @ts-expect-error: a field is missing
          emit({ type: "added" });
          // @ts-expect-error: the field belongs to another event
          emit({ type: "removed", id: 1 });
        },
      },
    });
    defineService({
      ...rest,
      events: {} as { type: string },
      commands: {
        add(_state, type: string, { emit }) {
          emit({ type });
          // @ts-expect-error: the type is reserved, although the service allows any string
          emit({ type: "unavailable" });
        },
      },
    });
  });
});

describe("with the option previous", () => {
  const v1 = defineService({ ...BASE, version: 1, initial: (): V1 => ({ count: 0 }), commands: {} });
  const v2 = defineService({
    ...BASE,
    version: 2,
    previous: v1,
    upgrades: { 2: (old) => ({ total: old.count }) },
    initial: (settings): V2 => ({ total: settings.size }),
    commands: { next: (state) => ++state.total },
  });

  it("the functions get only the new shape, and the upgrade gets the previous one", () => {
    const v3 = defineService({
      ...BASE,
      version: 3,
      previous: v2,
      initial: (): V3 => ({ totals: new Map() }),
      commands: { next: (state) => void expectTypeOf(state).toEqualTypeOf<V3>() },
      upgrades: {
        2: toV2,
        3(old, { timers }) {
          expectTypeOf(old).toEqualTypeOf<V2>();
          // @ts-expect-error: there is no such command
          timers.set("first", 1, "nxet");
          return toV3(old);
        },
      },
    });
    expectTypeOf(stateOf(v3)).toEqualTypeOf<V3>();
  });

  it("the same holds if previous is null", () => {
    const v3 = defineService({
      ...BASE,
      version: 3,
      previous: null,
      initial: (): V3 => ({ totals: new Map() }),
      upgrades: { 2: toV2, 3: toV3 },
      commands: { next: (state) => void expectTypeOf(state).toEqualTypeOf<V3>() },
    });
    expectTypeOf(stateOf(v3)).toEqualTypeOf<V3>();
  });

  it("the upgrade must accept the previous shape, and return the new one", () => {
    const rest = { ...BASE, initial: (): V3 => ({ totals: new Map() }), commands: {} };
    // @ts-expect-error: version 1 has no total
    defineService({ ...rest, version: 2, previous: v1, upgrades: { 2: toV3 } });
    // @ts-expect-error: the result has no totals
    defineService({ ...rest, version: 2, previous: v1, upgrades: { 2: toV2 } });
    // @ts-expect-error: the result has no totals
    defineService({ ...rest, version: 2, previous: null, upgrades: { 2: toV2 } });
  });
});

it("the argument of a timer has the type of its timer command", () => {
  const helper = ({ timers }: CommandContext<never>) => timers.set("key", 1, "any name", 1);
  const service = defineService({
    ...BASE,
    initial: (_settings, { timers }): V1 => {
      timers.set("key", 1, "sweep");
      return { count: 0 };
    },
    timerCommands: {
      expire: (state, lease: { id: number }, { timers }) => timers.set("key", state.count, "expire", lease),
      sweep: (state) => state.count++,
    },
    commands: {
      take(_state, id: number, context) {
        const { timers } = context;
        timers.set("key", 1, "expire", { id }, { pauseDuringOutage: true });
        timers.set("key", 1, "sweep");
        timers.set("key", 1, "take", id);
        helper(context);
        // @ts-expect-error: the argument has another type
        timers.set("key", 1, "expire", id);
        // @ts-expect-error: the argument is missing
        timers.set("key", 1, "expire");
      },
    },
    // @ts-expect-error: the command takes no argument
    callerLeft: (_state, caller, { timers }) => timers.set("key", 1, "sweep", caller),
  });
  expectTypeOf<keyof ReturnType<typeof service.createClient>>().toEqualTypeOf<"take" | "subscribe">();
});
