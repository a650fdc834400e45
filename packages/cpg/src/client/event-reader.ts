import { ByteSpan, CodecError } from "@corosync/codec";
import { responseHeader } from "@corosync/engine";
import {
  decodeConfchg,
  decodeTotemConfchg,
  deliverHeader,
  partialDeliverHeader,
} from "../protocol/events.ts";
import { EVENT_ID } from "../protocol/message-ids.ts";
import { Assemblies } from "./assemblies.ts";
import {
  type CpgConfiguration,
  type CpgMember,
  type CpgMembership,
  type CpgMissed,
  changeOf,
} from "./cpg-event.ts";

/** Receives the events that an `EventReader` has decoded. */
export interface GroupObserver {
  /** `data` is valid only during the call; `owned` is a copy that the receiver may keep, or null. */
  message(nodeId: number, pid: number, data: ByteSpan, owned: Uint8Array | null): void;
  membership(event: CpgMembership): void;
  configuration(event: CpgConfiguration): void;
  /** Called just before the membership event in which this process joins. */
  ownJoin(): void;
  /** Called just after the membership event in which this process leaves. */
  ownLeave(): void;
  /** Other members deliver a fragmented message here, whose beginning this process did not get. */
  missed(event: CpgMissed): void;
  /** A fragmented message exceeds the assembly limit, so delivery cannot continue. */
  tooBig(): void;
}

export interface EventReaderOptions {
  /** The limit on all incomplete fragmented messages together, in bytes. */
  readonly maxAssemblyBytes: number;
  /** Whether to deliver the ring's configuration after this process's join. */
  readonly initialConfiguration: boolean;
}

/** Reads the events of one connection of one group. */
export class EventReader {
  readonly #self: CpgMember;
  readonly #observer: GroupObserver;
  readonly #assemblies: Assemblies;
  readonly #wantsInitialConfiguration: boolean;
  /** Points at the data of each message in turn, so that a message costs no allocation. */
  readonly #borrowed = new ByteSpan(new Uint8Array(0));
  /** Whether this process's join has been delivered. */
  #hasJoined = false;
  /**
   * The latest configuration that arrived before the join. It is delivered after the join, because the executive may not
   * send it again. It is then kept until the next configuration, which is dropped if it is a repetition.
   */
  #earlyConfiguration: CpgConfiguration | null = null;
  #malformed = 0;

  constructor(self: CpgMember, observer: GroupObserver, options: EventReaderOptions) {
    this.#self = self;
    this.#observer = observer;
    this.#assemblies = new Assemblies(options.maxAssemblyBytes);
    this.#wantsInitialConfiguration = options.initialConfiguration;
  }

  /** The number of malformed events that were dropped. */
  get malformed(): number {
    return this.#malformed + this.#assemblies.malformed;
  }

  /** Passes an event to the observer, or drops it if it is malformed. @throws what the observer throws */
  take(event: ByteSpan): void {
    const id = event.i32(responseHeader.at.id);
    if (id === EVENT_ID.deliver) this.#takeMessage(event);
    else if (id === EVENT_ID.partialDeliver) this.#takeFragment(event);
    else if (id === EVENT_ID.confchg) this.#takeMembership(event);
    else if (id === EVENT_ID.totemConfchg) this.#takeConfiguration(event);
  }

  /** Decodes an event. If it is malformed, counts it and returns null. */
  #decode<T>(event: ByteSpan, decode: (bytes: Uint8Array) => T): T | null {
    try {
      return decode(event.subarray());
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#malformed++;
      return null;
    }
  }

  #takeMessage(event: ByteSpan): void {
    const length = event.length - deliverHeader.size;
    if (length < 0 || event.u32(deliverHeader.at.messageLength) !== length) {
      this.#malformed++;
      return;
    }
    this.#borrowed.pointAt(event.bytes, event.view, event.offset + deliverHeader.size, length);
    const nodeId = event.u32(deliverHeader.at.nodeId);
    const pid = event.u32(deliverHeader.at.pid);
    this.#observer.message(nodeId, pid, this.#borrowed, null);
  }

  #takeFragment(event: ByteSpan): void {
    const fragment = this.#decode(event, (bytes) => partialDeliverHeader.decode(bytes));
    if (fragment === null) return;
    if (fragment.fragmentLength !== event.length - partialDeliverHeader.size) {
      this.#malformed++;
      return;
    }
    const { nodeId, pid } = fragment;
    const outcome = this.#assemblies.take(fragment, event, partialDeliverHeader.size);
    if (outcome === "incomplete") return;
    if (outcome === "tooBig") this.#observer.tooBig();
    else if (outcome === "missed") this.#observer.missed({ type: "missed", nodeId, pid });
    else this.#observer.message(nodeId, pid, new ByteSpan(outcome), outcome);
  }

  #takeMembership(event: ByteSpan): void {
    const change = this.#decode(event, decodeConfchg);
    if (change === null) return;
    const membership: CpgMembership = {
      type: "membership",
      members: change.members.map(({ nodeId, pid }) => ({ nodeId, pid })),
      left: change.left.map(changeOf),
      joined: change.joined.map(changeOf),
    };
    for (const member of membership.left) this.#assemblies.forget(member);
    const entered = membership.joined.some((member) => this.#isMe(member));
    for (const member of entered ? membership.members : membership.joined) this.#assemblies.meet(member);
    if (entered) this.#observer.ownJoin();
    this.#observer.membership(membership);
    if (entered) {
      this.#hasJoined = true;
      if (this.#earlyConfiguration !== null) this.#observer.configuration(this.#earlyConfiguration);
    }
    if (membership.left.some((member) => this.#isMe(member))) this.#observer.ownLeave();
  }

  /** The executive sends configurations even before the join, but the group's first event must be the join. */
  #takeConfiguration(event: ByteSpan): void {
    const change = this.#decode(event, decodeTotemConfchg);
    if (change === null) return;
    const { ringId, members } = change;
    const configuration: CpgConfiguration = { type: "configuration", ringId, members };
    const early = this.#earlyConfiguration;
    if (!this.#hasJoined) {
      if (this.#wantsInitialConfiguration) this.#earlyConfiguration = configuration;
      return;
    }
    this.#earlyConfiguration = null;
    const sentAgain =
      early?.ringId.sequence === ringId.sequence && early.ringId.representative === ringId.representative;
    if (!sentAgain) this.#observer.configuration(configuration);
  }

  #isMe({ nodeId, pid }: CpgMember): boolean {
    return nodeId === this.#self.nodeId && pid === this.#self.pid;
  }
}
