import type { ServiceHost } from "../engine.ts";
import type { Member } from "./caller.ts";
import type { Calls } from "./calls.ts";
import type { ServiceOutline } from "./definition.ts";
import type { LocalReplica } from "./local-replica.ts";
import type { ProtocolMessage, RoundTag } from "./messages.ts";
import type { ServiceStatus } from "./service-status.ts";
import type { Subscribers } from "./subscribers.ts";

/** The parts of a service on one node that last as long as the node does. */
export interface ServiceParts {
  readonly outline: ServiceOutline;
  readonly host: ServiceHost;
  readonly self: Member;
  readonly replica: LocalReplica;
  readonly calls: Calls;
  readonly subscribers: Subscribers;
  readonly status: ServiceStatus;
}

/**
 * In a round, a fixed set of members agrees on a state and then serves it. Each ring begins a round. Another one begins,
 * at the same point of the order on all members, when a node withdraws or rejoins, or something that they agreed on changes.
 */
export interface Round extends ServiceParts {
  readonly tag: RoundTag;
  /** When this node began it, by its monotonic clock. */
  readonly beganAtMs: number;
  /** By ascending node id. */
  readonly members: ReadonlyMap<number, Member>;
  /** Multicasts a message of this round as soon as the ring has room. It does nothing once the round has ended. */
  send(message: ProtocolMessage): void;
}
