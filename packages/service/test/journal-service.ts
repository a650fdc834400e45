/** The service that a `JournalRing` runs. */
import * as v from "valibot";
import { defineService, type ServiceDefinition } from "../src/index.ts";

export interface Journal {
  lines: unknown[];
}

interface Added {
  type: "added";
  line: unknown;
}

type JournalOptions = Partial<
  Pick<
    ServiceDefinition<Journal>,
    "name" | "version" | "initial" | "upgrades" | "merge" | "onLoss" | "timerCommands" | "membersChanged"
  >
>;

/** Accepts a line in a later turn. For the line "hangs" it never answers. */
function acceptSlowly(line: string): Promise<boolean> {
  return new Promise((resolve) => {
    if (line !== "hangs") setImmediate(() => resolve(true));
  });
}

/** A list of lines. It requires quorum unless it is given a `merge`. */
export function journal(options: JournalOptions = {}) {
  return defineService({
    name: "journal",
    id: 20,
    requireQuorum: options.merge === undefined,
    initial: (settings): Journal => ({ lines: [...settings.values()] }),
    events: {} as Added | { type: "left"; nodeId: number },
    schemas: {
      addLength: v.pipe(
        v.object({ text: v.string() }),
        v.transform(({ text }) => text.length),
      ),
      addSlowly: v.pipeAsync(v.string(), v.checkAsync(acceptSlowly)),
    },
    commands: {
      add({ lines }, line: unknown, { emit }) {
        emit({ type: "added", line });
        return lines.push(line);
      },
      announce(_state, lines: unknown[], { emit }) {
        for (const line of lines) emit({ type: "added", line });
      },
      addLength: ({ lines }, length: number) => lines.push(length),
      addSlowly: ({ lines }, line: string) => lines.push(line),
      addInstance: ({ lines }) => lines.push(new (class Seat {})()),
      addCaller: ({ lines }, _argument, { caller }) => lines.push(caller),
      removeLast: ({ lines }) => void lines.pop(),
      later: (_state, timer: { line: string; ms: number; command?: string }, { timers }) =>
        timers.set(timer.line, timer.ms, timer.command ?? "add", timer.line),
      cancel: (_state, line: string, { timers }) => timers.cancel(line),
      context: (_state, _argument, { caller, nodeId, members, now, version }) => ({
        caller,
        nodeId,
        members,
        now,
        version,
      }),
      fail() {
        throw Object.assign(new Error("The journal is closed."), { code: "CLOSED" });
      },
      reject: () => Promise.reject(new Error("later")),
      huge: (_state, _argument, { emit }) => {
        const line = "x".repeat(2 ** 20);
        emit({ type: "added", line });
        return line;
      },
    },
    queries: {
      all: ({ lines }) => lines,
      count: ({ lines }) => lines.length,
    },
    callerLeft(state, caller, { emit, nodeId }) {
      state.lines = state.lines.filter((line) => line !== caller);
      emit({ type: "left", nodeId });
    },
    ...options,
  });
}

/** The same service without `callerLeft`. */
export function ignoringCallers(service: JournalService): JournalService {
  const { callerLeft: _, ...definition } = service.definition;
  return defineService(definition) as JournalService;
}

/**
 * The same service, except that `add` appends `mark` to the line "odd", and returns the result. Nodes with different
 * marks differ in that call, and in no other.
 */
export function marking(mark: string, { definition }: JournalService = journal()): JournalService {
  const add = ({ lines }: Journal, line: unknown, { emit }: { emit(event: Added): void }) => {
    const marked = line === "odd" ? `odd ${mark}` : line;
    emit({ type: "added", line: marked });
    const count = lines.push(marked);
    return line === "odd" ? marked : count;
  };
  const commands: object = { ...definition.commands, add };
  return defineService({ ...definition, commands } as typeof definition) as JournalService;
}

export const concatenate: NonNullable<JournalOptions["merge"]> = (parts) => ({
  lines: parts.flatMap(({ state }) => state.lines),
});

export type JournalService = ReturnType<typeof journal>;
export type Client = ReturnType<JournalService["createClient"]>;
