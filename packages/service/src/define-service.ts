import type { ServiceClient, ServicePackage } from "@corosync/engine";
import type { TypedEvent } from "@corosync/engine/internal";
import { checkArgument, checkWellFormed, OBJECT } from "@corosync/support";
import { createDefinedClient, type DefinedClient } from "./client/defined-client.ts";
import type { Schemas, ServiceDefinition, SetupContext, Unreserved } from "./definition/definition.ts";
import { outlineOf } from "./definition/outline.ts";
import { FIRST_VERSION } from "./definition/releases.ts";
import type { ConversionOf, OtherShapes, StateOf } from "./definition/upgrade-types.ts";
import { StateMachine } from "./machine/state-machine.ts";
import { DefinedEngine } from "./member/defined-engine.ts";
import { InlineRunner } from "./process/inline-runner.ts";

/**
 * A service created by `defineService`. Export it from your module under the name `service`, so that a node can load
 * it. Pass it to `cluster.service` to get a typed client.
 */
export interface DefinedService<State, Client> extends ServicePackage, ServiceClient<Client> {
  /** The definition that was passed to `defineService`. */
  readonly definition: ServiceDefinition;
  /** Exists only to carry the type of the state, for `simulateService`. It is always undefined. */
  readonly stateType?: State;
}

/** The range of ids that a defined service may have. The others belong to Corosync, or to the services of this project. */
const FIRST_ID = 18;
const LAST_ID = 62;
const LAST_VERSION = 0xffff_ffff;
const KEY_LIFETIME_MS_MIN = 1000;
const OPTIONS = [
  "name",
  "id",
  "version",
  "previous",
  "requireQuorum",
  "onLoss",
  "keyLifetimeMs",
  "timeZone",
  "events",
  "initial",
  "commands",
  "timerCommands",
  "queries",
  "schemas",
  "merge",
  "callerLeft",
  "membersChanged",
  "upgrades",
];

/**
 * Creates a replicated service and its typed client from an initial state and the commands that change it. All nodes
 * apply the commands in the same order, and so have the same state. Each command is a transaction: if it throws, it has
 * no effect. The daemon, `openCluster` and the simulator can load the service.
 *
 * The state is kept in memory. A node that has a state directory also writes each command to disk before the command is
 * acknowledged, so the state survives a crash of all nodes.
 *
 * @example
 * ```ts
 * import { defineService } from "@corosync/service";
 *
 * export const service = defineService({
 *   name: "counter",
 *   id: 20,
 *   requireQuorum: true,
 *   initial: () => ({ value: 0 }),
 *   commands: {
 *     add(state, amount: number) {
 *       state.value += amount;
 *       return state.value;
 *     },
 *   },
 *   queries: { read: (state) => state.value },
 * });
 *
 * // In a program: await cluster.service(service).add(1);
 * ```
 *
 * @throws TypeError or RangeError that names the invalid option
 */
export function defineService<
  State extends object,
  Commands,
  Event extends TypedEvent = never,
  Queries = unknown,
  const Validators extends Schemas<Commands & Queries> = Record<never, never>,
  Name extends string = never,
  TimerName extends string = never,
  Results = unknown,
  Initial = unknown,
  Timed = unknown,
  Previous extends ServiceDefinition["previous"] = undefined,
  const Version extends number = number,
>(
  definition: ServiceDefinition<
    State,
    Event,
    Commands,
    Queries,
    Validators,
    Name,
    TimerName,
    Results,
    StateOf<Initial>,
    OtherShapes<NoInfer<Previous>, State, Results>,
    Timed,
    ConversionOf<Previous, Version, State, SetupContext<Name | TimerName>>
  > & {
    readonly initial: Initial;
    readonly previous?: Previous;
    readonly version?: Version;
    readonly events?: NoInfer<Unreserved<unknown, Event["type"]>>;
  },
): DefinedService<
  State | OtherShapes<Previous, State, Results>,
  DefinedClient<Commands & Queries, Validators, Event>
>;
export function defineService(definition: ServiceDefinition): DefinedService<object, object> {
  checkDefinition(definition);
  return {
    ipcName: definition.name,
    definition,
    createEngine: (settings) =>
      new DefinedEngine(
        outlineOf(definition),
        new InlineRunner(() => new StateMachine(definition, settings)),
      ),
    createClient: (connector) => createDefinedClient(definition, connector),
  };
}

function checkDefinition(definition: ServiceDefinition): void {
  checkArgument("the definition", definition, OBJECT);
  const { name, id, version = 1, requireQuorum = false, commands, queries = {}, schemas = {} } = definition;
  const unknown = Object.keys(definition).find((key) => !OPTIONS.includes(key));
  if (unknown !== undefined)
    throw new TypeError(
      `${unknown} is not an option of defineService; the options are ${OPTIONS.join(", ")}`,
    );
  if (typeof name !== "string" || !/^[a-z0-9_-]{1,64}$/.test(name))
    throw new TypeError(`name must be 1 to 64 characters from a-z 0-9 _ -, but is ${JSON.stringify(name)}`);
  if (!Number.isInteger(id) || id < FIRST_ID || id > LAST_ID)
    throw new RangeError(`id must be an integer between ${FIRST_ID} and ${LAST_ID}, but is ${id}`);
  if (!Number.isInteger(version) || version < 1 || version > LAST_VERSION)
    throw new RangeError(`version must be a positive integer, but is ${JSON.stringify(version)}`);
  if (typeof requireQuorum !== "boolean") throw new TypeError("requireQuorum must be true or false");
  const { onLoss } = definition;
  if (onLoss !== undefined && onLoss !== "continue" && onLoss !== "wait")
    throw new TypeError(`onLoss must be "continue" or "wait", but is ${JSON.stringify(onLoss)}`);
  if (onLoss === "wait" && !requireQuorum)
    throw new TypeError(
      'onLoss: "wait" needs requireQuorum, because without requireQuorum the service runs in every partition',
    );
  const { keyLifetimeMs = KEY_LIFETIME_MS_MIN } = definition;
  if (!Number.isSafeInteger(keyLifetimeMs) || keyLifetimeMs < KEY_LIFETIME_MS_MIN)
    throw new RangeError(
      `keyLifetimeMs must be an integer of at least ${KEY_LIFETIME_MS_MIN}, but is ${JSON.stringify(keyLifetimeMs)}`,
    );
  if (definition.timeZone !== undefined && !isTimeZone(definition.timeZone))
    throw new RangeError(
      `timeZone must be the name of a time zone, such as "Europe/Berlin", but is ${JSON.stringify(definition.timeZone)}`,
    );
  if (typeof commands !== "object" || commands === null)
    throw new TypeError("commands must be an object of functions");

  const { initial, merge, callerLeft, membersChanged, upgrades = {}, timerCommands = {} } = definition;
  if (requireQuorum && merge !== undefined)
    throw new TypeError(
      "merge is never called with requireQuorum, because the state never diverges; remove merge",
    );
  if (!requireQuorum && merge === undefined)
    throw new TypeError(
      "set requireQuorum, or define merge to combine the states of partitions when they reconnect",
    );
  for (const key of Object.keys(upgrades))
    if (!/^\d+$/.test(key) || Number(key) < 2 || Number(key) > version)
      throw new RangeError(`upgrades.${key} must be above 1 and at most the version, which is ${version}`);
  checkPrevious(definition);
  const operations = [...Object.entries(commands), ...Object.entries(queries)];
  checkSynchronous("initial", initial);
  if (merge !== undefined) checkSynchronous("merge", merge);
  if (callerLeft !== undefined) checkSynchronous("callerLeft", callerLeft);
  if (membersChanged !== undefined) checkSynchronous("membersChanged", membersChanged);
  for (const [key, upgrade] of Object.entries(upgrades)) checkSynchronous(`upgrades.${key}`, upgrade);
  const withTimerCommands = [...operations, ...Object.entries(timerCommands)];
  for (const [key, operation] of withTimerCommands) checkSynchronous(key, operation);
  // `then` would make the client look like a promise.
  const taken = new Set(["subscribe", "then"]);
  for (const [key] of withTimerCommands) {
    checkWellFormed("the name of a command or query", key);
    if (taken.has(key) || key.includes(" "))
      throw new TypeError(
        `"${key}" cannot name a command or query: the name is reserved, is already in use, or contains a space`,
      );
    taken.add(key);
  }
  for (const [key, schema] of Object.entries(schemas)) {
    if (!operations.some(([other]) => other === key))
      throw new TypeError(`schemas.${key} names no command or query`);
    if (typeof schema?.["~standard"]?.validate !== "function")
      throw new TypeError(`schemas.${key} is not a Standard Schema validator`);
  }
}

function checkPrevious(definition: ServiceDefinition): void {
  const { previous, version = FIRST_VERSION, upgrades = {} } = definition;
  if (previous === undefined || previous === null) return;
  if (typeof previous.definition?.initial !== "function")
    throw new TypeError("previous must be null, or a service that defineService has returned");
  const [own, earlier] = [outlineOf(definition), outlineOf(previous.definition)];
  for (const key of ["name", "id", "requireQuorum", "timeZone"] as const)
    if (own[key] !== earlier[key])
      throw new TypeError(
        `previous must have the same ${key}, which is ${own[key]}, but has ${earlier[key]}`,
      );
  if (earlier.version !== version - 1)
    throw new RangeError(
      `previous has version ${earlier.version}, so version must be ${earlier.version + 1}, but is ${version}`,
    );
  if (upgrades[version] === undefined)
    throw new TypeError(
      `upgrades.${version} is missing; it must convert the state of previous, or return it unchanged`,
    );
}

/** An offset such as "+01:00" is refused, because a process cannot have it as its time zone. */
function isTimeZone(timeZone: unknown): boolean {
  if (typeof timeZone !== "string" || !/^[a-z]/i.test(timeZone)) return false;
  try {
    new Intl.DateTimeFormat("en", { timeZone });
    return true;
  } catch {
    return false;
  }
}

/** Unlike `typeof`, the tag tells plain functions from async functions and generators. */
function checkSynchronous(name: string, value: unknown): void {
  if (Object.prototype.toString.call(value) !== "[object Function]")
    throw new TypeError(`${name} must be a synchronous function`);
}
