import { protocol } from "@corosync/cmap/internal";
import type { ServiceNode } from "../services/service-node.ts";
import { SERVICES, type ServiceFixture, startNode } from "../services/service-settings.ts";
import {
  decodeSteps,
  encodeSteps,
  mutateSteps,
  packetStep,
  type Step,
  StepKind,
  step,
  stepFields,
} from "../steps.ts";
import type { InputField, Target } from "../target.ts";

/** The meaning of an input's steps for services; a packet is a request or a message on the ring. */
const ServiceStep = {
  message: StepKind.packet,
  time: StepKind.time,
  tokens: StepKind.events,
  members: StepKind.send,
  fault: StepKind.acknowledge,
} as const;

/** The flags of a message. The two bits below them select the client or node that sends it. */
const MessageFlag = {
  onRing: 4,
  /** Repeats the message often enough to expose a leak. */
  repeated: 8,
  /** For a request, the client reconnects first. On the ring, the message goes to the group `sync`. */
  variant: 16,
} as const;

/** The number of clients of the service. One more connects to the map, whose keys configure the services. */
const CLIENTS = 3;
const REPEATS = 20;
const SENDERS = [2, 3, 4, 1];
const OTHERS = [2, 3, 4, 0x8000_0005];
/** Ids, handles, sequences and keys' lengths of these nodes. */
const VALUES = [0, 1, 2, 3, 4, 5, 8, 12, 16, 9, 20, 255, 256, 2 ** 32 - 1];
const HEADER_BYTES = 16;

/** Requests and messages have most of their numbers right after the header or a name. */
function messageFields(message: Uint8Array): readonly InputField[] {
  const fields: InputField[] = [
    { at: 0, bytes: 1 },
    { at: 2, bytes: 1 },
  ];
  for (let at = HEADER_BYTES; at + 4 <= message.length; at += 4)
    if (at < 64 || (at >= 264 && at < 304)) fields.push({ at, bytes: 4 });
  return fields;
}

class ServiceWorkload {
  readonly node: ServiceNode;
  readonly #clients;

  constructor(fixture: ServiceFixture, setUp: number) {
    this.node = startNode(fixture, setUp);
    const names = [...new Array<string>(CLIENTS).fill(fixture.engine), "corosync_cmap"];
    const engines = names.map((name) => this.node.engines.find((engine) => engine.name === name)!);
    this.#clients = engines.map((engine) => ({ engine, client: this.#connect(engine) }));
  }

  take({ kind, flags, value, packet }: Step): void {
    const { node } = this;
    switch (kind) {
      case ServiceStep.message:
        for (let n = (flags & MessageFlag.repeated) === 0 ? 1 : REPEATS; n > 0; n--)
          node.act(() => this.#message(flags, packet));
        return;
      case ServiceStep.time:
        node.act(() => node.run(value * 100));
        return;
      case ServiceStep.tokens:
        for (let n = 0; n <= value % 8; n++) node.act(() => node.ring.rotate());
        return;
      case ServiceStep.members:
        node.act(() => node.ring.form(OTHERS.filter((_, i) => (value & (1 << i)) !== 0)));
        return;
      default:
        node.act(() => this.#fault(value));
    }
  }

  #connect(engine: ServiceNode["engines"][number]) {
    return engine.ipcName === null ? null : this.node.connect(engine);
  }

  #message(flags: number, message: Uint8Array): void {
    const variant = (flags & MessageFlag.variant) !== 0;
    if ((flags & MessageFlag.onRing) !== 0) {
      this.node.ring.deliver(SENDERS[flags & 3]!, { group: variant ? "sync" : "a", bytes: message });
      return;
    }
    const slot = this.#clients[flags & 3]!;
    if (variant || slot.client?.open === false) {
      slot.client?.close();
      slot.client = this.#connect(slot.engine);
    }
    slot.client?.send(message);
  }

  /** Disconnects a client, or fills the ring's queue as other services would. */
  #fault(value: number): void {
    if (value < 64) this.#clients[value & 3]!.client?.close();
    else for (let n = value & 63; n > 0; n--) this.node.ring.occupy("others", new Uint8Array(64));
  }
}

function serviceTarget(fixture: ServiceFixture): Target {
  const { name, covers } = fixture;
  return {
    name: `service-${name}`,
    weight: 2,
    covers,
    seeds: seedsOf(fixture),
    values: VALUES,
    fields: (input) => stepFields(input, messageFields),
    mutate: (input, other, random) => mutateSteps(input, other, VALUES, random, messageFields),
    run: (input) => {
      const workload = new ServiceWorkload(fixture, input[0] ?? 0);
      for (const item of decodeSteps(input)) workload.take(item);
      workload.node.settle();
      workload.node.end();
    },
  };
}

const SESSION_STEPS = 8;
const CONFIGURATIONS = 8;

/**
 * Builds seeds from short runs of recorded C requests and ring messages. Further seeds deliver each message during
 * synchronization, and set the service's keys in each configuration, with and without other nodes.
 */
function seedsOf({ requests, ringMessages, keys }: ServiceFixture): Uint8Array[] {
  const token = step(ServiceStep.tokens, 0);
  const synchronized = step(ServiceStep.tokens, 7);
  const sessions = requests.flatMap((session) =>
    inChunks(session.map((request, i) => packetStep(request, i % 2))),
  );
  const delivered = ringMessages.map(({ sender, bytes }) =>
    packetStep(bytes, MessageFlag.onRing | Math.max(0, SENDERS.indexOf(sender))),
  );
  const settings = keys.map(([key, value]) => packetStep(protocol.encodeSetRequest(key, value), CLIENTS));
  const seeds = [...sessions, ...inChunks(delivered)].map((steps) => encodeSteps(0, [...steps, token]));
  for (const message of delivered)
    seeds.push(encodeSteps(0, [step(ServiceStep.members, 3), message, token, message]));
  for (let setUp = 0; setUp < CONFIGURATIONS; setUp++) {
    const alone = [step(ServiceStep.members, 0), synchronized];
    seeds.push(encodeSteps(setUp, [...alone, ...(sessions[0] ?? []), token, ...settings, token]));
    seeds.push(encodeSteps(setUp, [...delivered.slice(0, SESSION_STEPS), ...settings, ...alone]));
  }
  return seeds;
}

function inChunks(steps: readonly Step[]): Step[][] {
  const chunks: Step[][] = [];
  for (let at = 0; at < steps.length; at += SESSION_STEPS) chunks.push(steps.slice(at, at + SESSION_STEPS));
  return chunks;
}

export const serviceTargets: readonly Target[] = SERVICES.map(serviceTarget);
