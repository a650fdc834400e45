import type { TypedEvent } from "../client/listeners.ts";
import type { ServiceHost } from "../engine.ts";
import type { ServiceSettings } from "../service-package.ts";
import type { ChangeContext, ServiceDefinition } from "./definition.ts";
import { type Announcement, describeThrown } from "./protocol.ts";
import type { Exchanged, Part } from "./state-exchange.ts";
import { writeSlices } from "./state-slices.ts";

/** Why a request was not run. `advice` is for the caller. */
export interface Refusal {
  readonly code: "CS_ERR_VERSION" | "CS_ERR_TRY_AGAIN" | "CS_ERR_NOT_SUPPORTED" | "CS_ERR_INIT";
  readonly advice: string;
}

/** All nodes of the ring have one state, and apply the same commands to it. */
export interface Running {
  readonly name: "running";
  /** The state. Its id is the one that it had when the ring formed. */
  readonly part: Part;
  /** The number of commands of each node that have been applied in this ring. */
  readonly applied: Map<number, number>;
  readonly context: ChangeContext<TypedEvent>;
}

/** The nodes cannot agree on one state. They keep the parts for a later ring, and refuse commands. */
export interface Suspended {
  readonly name: "suspended";
  readonly parts: readonly Part[];
  readonly refusal: Refusal;
  /** The state for queries, if there is only one and this node's code can read it. */
  readonly readable: object | null;
}

export type ReplicatedState = Running | Suspended;

/** @throws what `initial` throws; TypeError if the state could never be sent to another node */
export function initialState(definition: ServiceDefinition, settings: ServiceSettings): object {
  const state = requireObject(definition.initial(settings), "initial");
  for (const _ of writeSlices(state));
  return state;
}

/** The state of a node that is not in a ring yet. */
export function beforeFirstRing(part: Part): Suspended {
  const refusal: Refusal = { code: "CS_ERR_TRY_AGAIN", advice: "The node is not in a ring yet." };
  return { name: "suspended", parts: [part], refusal, readable: null };
}

/**
 * Returns the parts to announce. Within a ring the order is total and each sender's commands arrive in order, so the
 * numbers of commands applied identify the state, also on nodes that left the ring at different points.
 */
export function partsOf(replicated: ReplicatedState): readonly Part[] {
  if (replicated.name === "suspended") return replicated.parts;
  const { part, applied } = replicated;
  const counts = [...applied.values()];
  const origin = counts.some((count) => count > 0) ? "commands" : part.origin;
  return [{ ...part, id: `${part.id}/${counts}`, origin }];
}

/**
 * Makes one state of the parts that the nodes of a new ring have exchanged. Every node does the same.
 * @param ringName identifies the ring
 */
export function afterExchange(
  definition: ServiceDefinition,
  before: ReplicatedState,
  exchanged: Exchanged,
  ring: { readonly name: string; readonly host: ServiceHost; emit(event: TypedEvent): void },
): ReplicatedState {
  const suspended = (
    code: Refusal["code"],
    advice: string,
    parts: readonly Part[],
    readable: object | null,
  ) => {
    ring.host.log("error", `The service ${definition.name} refuses commands. ${advice}`);
    return { name: "suspended", parts, refusal: { code, advice }, readable } as const;
  };
  if ("failure" in exchanged) return suspended("CS_ERR_INIT", exchanged.failure, partsOf(before), null);
  const { nodes, parts } = exchanged;
  const [first] = parts;
  const version = definition.version ?? 0;
  const isUsable = parts.length === 1 && first.version === version;
  const difference = describeReleases(nodes);
  if (difference !== null)
    return suspended("CS_ERR_VERSION", difference, parts, isUsable ? first.state : null);

  let state = first.state;
  try {
    if (!isUsable)
      state = requireObject(definition.merge([forMerge(first), ...parts.slice(1).map(forMerge)]), "merge");
  } catch (error) {
    const advice = `merge threw "${describeThrown(error).message}". The nodes keep their states, and merge them again when the members change. Correct it, and restart the nodes one by one.`;
    const unmerged = parts.map((part) => ({ ...part, origin: "unmerged" as const }));
    return suspended("CS_ERR_INIT", advice, unmerged, null);
  }

  const members = [...nodes].map(([nodeId, { incarnation }]) => ({ nodeId, incarnation }));
  const context = { members: Object.freeze([...nodes.keys()]), emit: ring.emit };
  const gone = parts
    .flatMap((part) => part.members)
    .filter((old) => nodes.get(old.nodeId)?.incarnation !== old.incarnation);
  const left = [...new Set(gone.map(({ nodeId }) => nodeId))].sort((a, b) => a - b);
  try {
    if (left.length > 0) requireSynchronous(definition.nodesLeft?.(state, left, context));
  } catch (error) {
    ring.host.log(
      "error",
      `nodesLeft of the service ${definition.name} threw "${describeThrown(error).message}".`,
    );
  }
  // Ring ids can repeat after a node has lost its file; incarnations do not.
  const id = `${ring.name}.${members[0]!.incarnation}`;
  const origin = first.origin === "initial" ? "initial" : "commands";
  const part = { id, version, members, quorateSequence: first.quorateSequence, origin, state } as const;
  return { name: "running", part, applied: new Map(context.members.map((nodeId) => [nodeId, 0])), context };
}

/** @throws TypeError for a promise, whose rejection would otherwise end the process */
export function requireSynchronous<T>(result: T): T {
  if (!(result instanceof Promise)) return result;
  result.catch(() => undefined);
  throw new TypeError("The functions of a service must be synchronous, but one returned a promise");
}

function requireObject(state: unknown, source: string): object {
  if (typeof requireSynchronous(state) === "object" && state !== null) return state as object;
  throw new TypeError(
    `${source} must return an object that commands can change, but returned ${typeof state}`,
  );
}

function forMerge({ state, members, version }: Part) {
  return { state, members: members.map(({ nodeId }) => nodeId), version };
}

/** Returns null if all nodes run the same release. */
function describeReleases(nodes: ReadonlyMap<number, Announcement>): string | null {
  const releases = new Map<string, number[]>();
  for (const [nodeId, { release }] of nodes)
    releases.set(release, [...(releases.get(release) ?? []), nodeId]);
  if (releases.size === 1) return null;
  const list = [...releases].map(
    ([release, ids]) => `${release} on ${ids.length > 1 ? "nodes" : "node"} ${ids.join(", ")}`,
  );
  return `Its versions differ: ${list.join("; ")}. The state is kept. Install one version on all nodes, and restart them one by one.`;
}
