/** A round on node 1 alone, for the tests of one component. The test plays the other members and the state machine. */

import type { ServiceOutline } from "../src/definition/definition.ts";
import { LocalReplica } from "../src/journal/local-replica.ts";
import type { Plan } from "../src/plan/plan.ts";
import type { Runner } from "../src/process/runner.ts";
import { TaskQueue } from "../src/process/task-queue.ts";
import type { ProtocolMessage } from "../src/protocol/messages.ts";
import type { RoundContext } from "../src/protocol/round-context.ts";
import type { Task, TaskResult } from "../src/protocol/tasks.ts";
import { rulesOf } from "../src/rules/rules-of.ts";
import { Calls } from "../src/serving/calls.ts";
import { Subscribers } from "../src/serving/subscribers.ts";
import { HeapWatch } from "../src/status/heap-watch.ts";
import { ServiceStatus } from "../src/status/service-status.ts";
import { votersOf } from "./announcements.ts";
import { idleHost, OUTLINE } from "./idle-host.ts";
import { sampleCopy } from "./sample-copy.ts";
import { TestDisk } from "./test-disk.ts";

export const INCARNATION = 7;
export const ignore = () => undefined;

export interface RoundOptions extends Partial<ServiceOutline> {
  /** The members. Defaults to all three nodes of the cluster. */
  readonly nodeIds?: readonly number[];
  readonly disk?: TestDisk;
}

export function idleRound({ nodeIds = [1, 2, 3], disk = new TestDisk(), ...fields }: RoundOptions = {}) {
  const { node, host: idle, connect } = idleHost();
  const host = { ...idle, storage: disk.storage() };
  const outline = { ...OUTLINE, ...fields };
  /** The tasks that the state machine has received, and has not answered. */
  const pending: Task[] = [];
  /** The reasons for which the state machine was killed. */
  const failures: string[] = [];
  /** The messages of the protocol that the node has multicast. */
  const sent: ProtocolMessage[] = [];
  /** The receiver of each datagram. */
  const datagrams: number[] = [];
  node.sendDatagram = (nodeId) => datagrams.push(nodeId) > 0;
  const runner: Runner = {
    commandTimeoutMs: 10_000,
    start: ignore,
    run: (task) => void pending.push(task),
    fail: (reason) => void failures.push(reason),
    restart: ignore,
    stop: ignore,
  };
  const status = new ServiceStatus(outline, host);
  const tasks = new TaskQueue(runner, ignore);
  const replica = new LocalReplica(host, tasks, status, ignore);
  const parts = {
    ...{ outline, host, tasks, replica, status },
    heap: new HeapWatch(status),
    rules: rulesOf(outline),
    calls: new Calls(ignore),
    subscribers: new Subscribers({ outline, host, status }, ignore),
  };
  const round: RoundContext = {
    self: { nodeId: 1, incarnation: INCARNATION },
    tag: { ring: 4, round: 1 },
    beganAtMs: 0,
    members: new Map(nodeIds.map((nodeId) => [nodeId, { nodeId, incarnation: INCARNATION }])),
    send: (message) => void sent.push(message),
  };

  /** Answers tasks until none is left, and returns their types. A type that is missing in `results` gets null. */
  function answer(results: { [Type in Task["type"]]?: TaskResult } = {}): string[] {
    const types: string[] = [];
    for (let task = pending.shift(); task !== undefined; task = pending.shift()) {
      types.push(task.type);
      tasks.completed([results[task.type] ?? null]);
      replica.journal.flush();
    }
    return types;
  }

  const problem = () => node.map.string(`runtime.defined_services.${outline.name}.problem`) ?? null;
  return {
    ...round,
    ...parts,
    round,
    parts,
    node,
    disk,
    connect,
    pending,
    failures,
    sent,
    datagrams,
    answer,
    problem,
  };
}

/** Returns a plan in which all three nodes continue with the state that they have. */
export function samplePlan(fields: Partial<Plan> = {}): Plan {
  return {
    type: "serve",
    parts: [{ copy: sampleCopy(), holders: [1, 2, 3], sender: 1 }],
    copy: sampleCopy({ members: [1, 2, 3] }),
    nowMs: 0,
    shiftsMs: [0],
    clockOffsetsMs: new Map([1, 2, 3].map((nodeId) => [nodeId, 0])),
    seed: "",
    voters: votersOf(1, 2, 3),
    formerVoters: [],
    isIdRecorded: true,
    culprits: [],
    passedOver: [],
    difference: null,
    isKeptByMajority: false,
    heldCommands: [],
    ...fields,
  };
}
