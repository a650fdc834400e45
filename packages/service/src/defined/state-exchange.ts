import * as v from "valibot";
import type { ServiceHost } from "../engine.ts";
import {
  type Announcement,
  announcementSchema,
  describeThrown,
  encodeText,
  MESSAGE,
  type PartDescription,
  RING_AT,
  TEXT_AT,
} from "./protocol.ts";
import { SliceReader, writeSlices } from "./state-slices.ts";

/** A state that this node has. */
export interface Part extends PartDescription {
  readonly state: object;
}

/** The result of an exchange. It is the same on all nodes of the ring. */
export type Exchanged =
  | { readonly failure: string }
  | {
      /** The announcements of the nodes that run the service, by ascending node id. */
      readonly nodes: ReadonlyMap<number, Announcement>;
      /** All states of these nodes, in the order in which `merge` gets them. */
      readonly parts: readonly [Part, ...Part[]];
    };

interface PlannedPart {
  readonly description: PartDescription;
  /** The node that multicasts it, or null if all nodes have it. */
  readonly sender: number | null;
  readonly reader: SliceReader;
  /** The beginning of a slice that takes several messages. */
  pieces: string;
  isComplete: boolean;
  /** The slices of this node's own copy, while they equal those received. Null if there is nothing to compare. */
  ownSlices: Iterator<string, void, undefined> | null;
}

interface Message {
  readonly fn: number;
  readonly text: string;
}

/** With up to three bytes for each, this many fit into a message. */
const PIECE_CHARACTERS = 256 * 1024;
/** What a node has queued when the members change again delays the next synchronization. */
const IN_FLIGHT_CHARACTERS = 128 * 1024;
/** The most that the nodes of a ring send in one exchange. */
const MAX_CHARACTERS = 256 * 1024 * 1024;
const MAX_PARTS = 64;

/**
 * Gives all nodes of a new ring each other's states. Every node announces the parts that it has. Once all members have
 * been heard, each works out the same plan from the announcements: a part that some node lacks is multicast by the
 * lowest node that has it. All nodes, the sender too, then use the copy that they received, so that nothing which
 * serialization changes can make them differ. A node that had the state compares it with what it receives.
 */
export class StateExchange {
  /** Null for a member that does not run the service. */
  readonly #heard = new Map<number, Announcement | null>();
  #plan: readonly PlannedPart[] | null = null;
  #failure: string | null = null;
  #outgoing: Iterator<Message, void, undefined>;
  /** A message for which the ring had no room. */
  #refused: Message | null = null;
  #inFlight = 0;
  #received = 0;

  /** @param ring the value at `RING_AT` of this ring's messages */
  constructor(
    readonly host: ServiceHost,
    readonly ring: number,
    readonly members: readonly number[],
    readonly own: Omit<Announcement, "parts">,
    readonly parts: readonly Part[],
  ) {
    const announcement = { ...own, parts: parts.map(({ state: _, ...description }) => description) };
    this.#outgoing = [{ fn: MESSAGE.announcement, text: JSON.stringify(announcement) }].values();
  }

  /** Multicasts what is due. Returns true when this node has nothing more to send. */
  process(): boolean {
    while (this.#inFlight < IN_FLIGHT_CHARACTERS) {
      const message = this.#refused ?? this.#outgoing.next().value;
      if (message === undefined) return this.#plan !== null;
      const bytes = encodeText(TEXT_AT, message.text)!;
      bytes.setU32(RING_AT, this.ring);
      this.#refused = this.host.multicast(message.fn, bytes) ? null : message;
      if (this.#refused !== null) return false;
      this.#inFlight += message.text.length;
    }
    return false;
  }

  /** Handles a message of this ring. */
  deliver(nodeId: number, fn: number, text: string): void {
    if (nodeId === this.host.nodeId) this.#inFlight -= text.length;
    try {
      if (fn === MESSAGE.announcement) this.#hear(nodeId, v.parse(announcementSchema, JSON.parse(text)));
      else if (fn === MESSAGE.failure) this.#failure ??= `Node ${nodeId} cannot send its state. ${text}`;
      else if (this.#failure === null) this.#read(nodeId, fn, text);
    } catch (error) {
      this.fail(nodeId, `The state of node ${nodeId} cannot be read: ${describeThrown(error).message}`);
    }
  }

  /** A member runs the service, but cannot be understood. */
  fail(nodeId: number, reason: string): void {
    this.#failure ??= reason;
    this.#hear(nodeId, null);
  }

  /** A member has sent all that it will send. If that was nothing, it does not run the service. */
  memberDone(nodeId: number): void {
    this.#hear(nodeId, null);
  }

  /** Call it when all members are done. */
  result(): Exchanged {
    const parts: Part[] = [];
    for (const { description, sender, reader, isComplete } of this.#plan ?? []) {
      const state =
        sender === null
          ? this.parts.find(({ id }) => id === description.id)?.state
          : isComplete && reader.state;
      if (state) parts.push({ ...description, state });
      else this.#failure ??= `The state of node ${sender} is incomplete.`;
    }
    const [first, ...others] = parts;
    if (this.#failure === null && first !== undefined)
      return { nodes: this.#nodes(), parts: [first, ...others] };
    return { failure: this.#failure ?? "The nodes have not announced their states." };
  }

  #nodes(): Map<number, Announcement> {
    const heard = this.members.map((nodeId) => [nodeId, this.#heard.get(nodeId)] as const);
    return new Map(heard.flatMap(([nodeId, announcement]) => (announcement ? [[nodeId, announcement]] : [])));
  }

  #hear(nodeId: number, announcement: Announcement | null): void {
    if (this.#heard.has(nodeId) || !this.members.includes(nodeId)) return;
    this.#heard.set(nodeId, announcement);
    if (announcement !== null && announcement.name !== this.own.name)
      this.#failure ??= `Node ${nodeId} has the service ${announcement.name} with the same id. Give one of them another id.`;
    if (this.#heard.size < this.members.length) return;
    const plan = plannedParts(this.#nodes());
    if (plan.length > MAX_PARTS)
      this.#failure ??= `There are ${plan.length} states; the limit is ${MAX_PARTS}.`;
    this.#plan = this.#failure === null ? plan : [];
    this.#outgoing = this.#messages(this.#plan);
    for (const part of this.#plan) {
      const own = this.parts.find(({ id }) => id === part.description.id);
      if (own !== undefined && own.origin !== "unmerged" && part.sender !== this.host.nodeId)
        part.ownSlices = writeSlices(own.state);
    }
  }

  /** An empty slice ends each part. */
  *#messages(plan: readonly PlannedPart[]): Generator<Message, void, undefined> {
    try {
      for (const { sender, description } of plan) {
        if (sender !== this.host.nodeId) continue;
        for (const slice of writeSlices(this.parts.find(({ id }) => id === description.id)!.state)) {
          if (this.#failure !== null) return;
          yield* inPieces(slice);
        }
        yield { fn: MESSAGE.slice, text: "" };
      }
    } catch (error) {
      yield { fn: MESSAGE.failure, text: describeThrown(error).message };
    }
  }

  #read(nodeId: number, fn: number, text: string): void {
    const part = this.#plan?.find(({ sender, isComplete }) => sender === nodeId && !isComplete);
    if (part === undefined) throw new Error("it was not announced");
    this.#received += text.length;
    if (this.#received > MAX_CHARACTERS)
      throw new Error(`it exceeds the limit of ${MAX_CHARACTERS / 2 ** 20} MiB`);
    part.pieces += text;
    if (fn === MESSAGE.slicePiece) return;
    if (part.pieces === "") part.isComplete = true;
    else part.reader.read(part.pieces);
    if (part.ownSlices !== null && nextSlice(part.ownSlices) !== part.pieces) {
      part.ownSlices = null;
      const cause =
        "Either the nodes run different code under one version, or a command depends on more than its arguments.";
      this.host.log(
        "error",
        `The state of the service ${this.own.name} on this node differs from that on node ${nodeId}, which replaces it. ${cause}`,
      );
    }
    part.pieces = "";
  }
}

/** Returns "" after the last slice, and null if the state cannot be serialized. */
function nextSlice(slices: Iterator<string, void, undefined>): string | null {
  try {
    return slices.next().value ?? "";
  } catch {
    return null;
  }
}

function plannedParts(nodes: ReadonlyMap<number, Announcement>): PlannedPart[] {
  const copies = new Map<string, { nodeId: number; description: PartDescription }[]>();
  for (const [nodeId, { parts }] of nodes)
    for (const description of parts)
      copies.set(description.id, [...(copies.get(description.id) ?? []), { nodeId, description }]);
  const all = [...copies.values()].map((holders): PlannedPart => {
    const { nodeId, description } = holders[0]!;
    const intact = holders.filter((holder) => holder.description.origin !== "unmerged");
    const sender = intact.length === nodes.size ? null : nodeId;
    return { description, sender, reader: new SliceReader(), pieces: "", isComplete: false, ownSlices: null };
  });
  all.sort(
    ({ description: a }, { description: b }) =>
      b.quorateSequence - a.quorateSequence || b.members.length - a.members.length,
  );
  // Merging the initial state of a restarted node would bring back what commands have deleted from it.
  const changed = all.filter(({ description }) => description.origin !== "initial");
  return changed.length > 0 ? changed : all.slice(0, 1);
}

function* inPieces(slice: string): Generator<Message, void, undefined> {
  let start = 0;
  while (slice.length - start > PIECE_CHARACTERS) {
    const end = start + PIECE_CHARACTERS;
    // The halves of a surrogate pair have no encoding in UTF-8.
    const text = slice.slice(start, slice.codePointAt(end - 1)! > 0xffff ? end - 1 : end);
    start += text.length;
    yield { fn: MESSAGE.slicePiece, text };
  }
  yield { fn: MESSAGE.slice, text: slice.slice(start) };
}
