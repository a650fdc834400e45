import { constants } from "node:os";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { NO_ERROR } from "../src/protocol/replies.ts";
import type { RecoveryPolicy } from "../src/recovery-policy.ts";
import { Supervision } from "../src/supervision/supervision.ts";
import { NO_TIME_LIMIT, type SupervisionTimer } from "../src/supervision/supervision-environment.ts";

const { SIGKILL, SIGTERM } = constants.signals;
const CS_ERR_NOT_EXIST = 12;

const INSTANCE_EVENTS = [
  "start",
  "stop",
  "heartbeat",
  "store",
  "too big",
  "mark failed",
  "channel closed",
  "exit",
  "exit with children",
] as const;
const OUTSIDE_EVENTS = [
  "quorate",
  "not quorate",
  "published",
  "not published",
  "terminate",
  "children ended",
] as const;
const SPAWN_FAILURES = ["spawn failed", "out of resources"] as const;
const TIMERS: readonly SupervisionTimer[] = ["check", "request", "kill", "restart", "start"];

/** Anything that can happen to a supervision, at any moment. */
type Input =
  | { readonly kind: (typeof INSTANCE_EVENTS | typeof OUTSIDE_EVENTS | typeof SPAWN_FAILURES)[number] }
  | { readonly kind: "timer"; readonly timer: SupervisionTimer }
  | { readonly kind: "set warn signal"; readonly signal: number };

const input = fc.oneof(
  fc.constantFrom(...INSTANCE_EVENTS).map((kind): Input => ({ kind })),
  fc.constantFrom(...OUTSIDE_EVENTS).map((kind): Input => ({ kind })),
  fc.constantFrom(...SPAWN_FAILURES).map((kind): Input => ({ kind })),
  fc.constantFrom(...TIMERS).map((timer): Input => ({ kind: "timer", timer })),
  fc.integer({ min: -1, max: 66 }).map((signal): Input => ({ kind: "set warn signal", signal })),
);

const settings = fc.record({
  policy: fc.record<RecoveryPolicy>({
    recovery: fc.constantFrom("quit", "restart"),
    quorum: fc.boolean(),
    cmap: fc.boolean(),
  }),
  intervalMs: fc.constantFrom(NO_TIME_LIMIT, 400),
  startTimeoutMs: fc.constantFrom(NO_TIME_LIMIT, 400),
  killAfterMs: fc.constant(400),
  restartDelayMs: fc.constantFrom(0, 50),
  maxRestartDelayMs: fc.constantFrom(null, 50, 400),
  maxRestarts: fc.constantFrom(0, 2, Number.POSITIVE_INFINITY),
  onDemand: fc.boolean(),
  plain: fc.boolean(),
});

/** Runs a supervision and checks the invariants at each of its effects. */
class Judge {
  readonly supervision: Supervision;
  readonly timers = new Set<SupervisionTimer>();
  readonly confirmations: number[] = [];
  alive = false;
  childrenRemain = false;
  ended = false;
  killed = false;
  running = false;
  answersOwed = 0;
  spawns = 0;

  constructor(
    readonly setting: ConstructorParameters<typeof Supervision>[0],
    quorate: boolean,
  ) {
    this.supervision = new Supervision(
      setting,
      {
        nowMs: () => 0,
        childrenRemain: () => this.childrenRemain,
        spawn: () => {
          expect(this.childrenRemain).toBe(false);
          expect(this.alive).toBe(false);
          expect(this.ended).toBe(false);
          this.alive = true;
          this.killed = false;
          this.answersOwed = 0;
          this.spawns++;
        },
        signal: (signal) => {
          expect(this.alive).toBe(true);
          if (signal === SIGKILL) this.killed = true;
        },
        reply: () => {
          expect(this.alive).toBe(true);
          this.answersOwed--;
          expect(this.answersOwed).toBeGreaterThanOrEqual(0);
        },
        requestCheck: () => expect(this.alive).toBe(true),
        setTimer: (timer, ms) => {
          if (ms === null) this.timers.delete(timer);
          else {
            expect(this.ended).toBe(false);
            this.timers.add(timer);
          }
        },
        publish: (_state, publication) => {
          expect(this.ended).toBe(false);
          if (publication !== null) this.confirmations.push(publication);
        },
        touch: () => {},
        startOverdue: () => expect(this.alive && !this.supervision.running).toBe(true),
        restarting: () => expect(this.alive).toBe(false),
        givingUp: () => expect(this.alive).toBe(false),
        finish: ({ restarts }) => {
          expect(this.ended).toBe(false);
          expect(restarts).toBeLessThanOrEqual(setting.maxRestarts);
          expect(this.timers.size).toBe(0);
          this.ended = true;
        },
      },
      { quorate },
    );
    this.supervision.begin();
  }

  /** Applies an input, if the real supervisor would pass it on in this state. */
  put(event: Input): void {
    const { supervision } = this;
    if (event.kind === "timer") this.#expire(event.timer);
    else if (event.kind === "quorate") supervision.quorumChanged(true);
    else if (event.kind === "not quorate") supervision.quorumChanged(false);
    else if (event.kind === "terminate") supervision.terminate(SIGTERM);
    else if (event.kind === "published") this.#confirm(NO_ERROR);
    else if (event.kind === "not published") this.#confirm(CS_ERR_NOT_EXIST);
    else if (event.kind === "children ended") {
      this.childrenRemain = false;
      supervision.childrenEnded();
    } else if (this.alive) this.#instance(event);
    expect(this.ended && this.alive).toBe(false);
  }

  #instance(event: Input): void {
    const { supervision } = this;
    if (event.kind === "start" || event.kind === "stop") {
      this.answersOwed++;
      if (event.kind === "start") supervision.start();
      else supervision.stop();
    } else if (event.kind === "heartbeat") supervision.heartbeat();
    else if (event.kind === "mark failed") supervision.markFailed();
    else if (event.kind === "channel closed") supervision.channelClosed();
    else if (["exit", "exit with children", "spawn failed", "out of resources"].includes(event.kind)) {
      this.alive = false;
      this.childrenRemain = event.kind === "exit with children";
      if (event.kind.startsWith("exit")) supervision.exited({ code: 1, signal: null });
      else supervision.spawnFailed(event.kind === "out of resources");
    } else {
      this.answersOwed++;
      if (event.kind === "set warn signal") supervision.setWarnSignal(event.signal);
      else supervision.storeData(event.kind === "store" ? new Uint8Array(3) : null);
    }
  }

  #expire(timer: SupervisionTimer): void {
    const wasSet = this.timers.delete(timer);
    if (wasSet) this.supervision.timerExpired(timer);
  }

  #confirm(error: number): void {
    const publication = this.confirmations.shift();
    if (publication !== undefined) this.supervision.statePublished(publication, error);
  }
}

describe("for any sequence of events", () => {
  it("a supervision has one process at a time, sends no unrequested replies, and ends once", async () => {
    await fc.assert(
      fc.property(settings, fc.boolean(), fc.array(input, { maxLength: 120 }), (setting, quorate, inputs) => {
        const judge = new Judge(setting, quorate);
        for (const one of inputs) judge.put(one);
        if (setting.maxRestarts !== Number.POSITIVE_INFINITY)
          expect(judge.spawns).toBeLessThanOrEqual(setting.maxRestarts + 1);
      }),
      { numRuns: 3_000 },
    );
  });

  it("a silent running instance is killed after the interval plus killAfterMs", async () => {
    await fc.assert(
      fc.property(settings, fc.array(input, { maxLength: 60 }), (setting, inputs) => {
        const judge = new Judge({ ...setting, intervalMs: 400, startTimeoutMs: 400 }, true);
        for (const one of inputs) judge.put(one);
        if (!judge.alive || !judge.supervision.running || judge.killed) return;
        judge.put({ kind: "timer", timer: "check" });
        judge.put({ kind: "timer", timer: "kill" });
        expect(judge.killed).toBe(true);
      }),
      { numRuns: 3_000 },
    );
  });

  it("a termination request ends the supervision once the instance dies", async () => {
    await fc.assert(
      fc.property(settings, fc.boolean(), fc.array(input, { maxLength: 60 }), (setting, quorate, inputs) => {
        const judge = new Judge(setting, quorate);
        for (const one of inputs) judge.put(one);
        judge.put({ kind: "terminate" });
        if (judge.alive) {
          judge.put({ kind: "timer", timer: "kill" });
          expect(judge.killed).toBe(true);
          judge.put({ kind: "exit" });
        }
        expect(judge.ended).toBe(true);
      }),
      { numRuns: 3_000 },
    );
  });
});
