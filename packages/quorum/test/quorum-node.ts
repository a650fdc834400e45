import type { ByteSpan } from "@corosync/codec";
import { encodeRequest, responseHeader } from "@corosync/engine";
import { TestClient, TestNode } from "@corosync/engine/testing";
import { createQuorumEngine, type QuorumEngineOptions } from "@corosync/quorum";
import { protocol } from "@corosync/quorum/internal";
import type { MembershipReason } from "@corosync/virtual-synchrony";

interface Written {
  readonly client: string;
  readonly event: ByteSpan;
}

export class QuorumTestClient extends TestClient {
  /** Sends a request and returns the response. */
  answer(bytes: Uint8Array): { id: number; error: number; value: number | null } {
    const response = this.responseTo(bytes);
    const { id, error } = responseHeader.decode(response);
    return { id, error, value: response.length > 24 ? this.responses.at(-1)!.u32(24) : null };
  }

  chooseModel(model: number) {
    const { modelGetTypeRequest, REQUEST_ID } = protocol;
    return this.answer(encodeRequest(REQUEST_ID.modelGetType, modelGetTypeRequest, { model }));
  }

  track(trackFlags: number) {
    const { trackStartRequest, REQUEST_ID } = protocol;
    return this.answer(encodeRequest(REQUEST_ID.trackStart, trackStartRequest, { trackFlags }));
  }
}

function eventText(bytes: Uint8Array): string {
  const { id, size } = responseHeader.decode(bytes);
  if (size !== bytes.length) throw new Error(`event of ${bytes.length} bytes claims ${size}`);
  const { EVENT_ID } = protocol;
  if (id === EVENT_ID.notification) {
    const { quorate, ringSequence, view } = protocol.decodeModelZero(bytes);
    return `v0 ${quorate} ${ringSequence} [${view}]`;
  }
  if (id === EVENT_ID.quorum) {
    const { quorate, ringId, view } = protocol.decodeModelOne(bytes);
    return `v1 ${quorate} ${ringId.representative}.${ringId.sequence} [${view}]`;
  }
  const { ringId, members, joined, left } = protocol.decodeNodeList(bytes);
  return `nodes ${ringId.representative}.${ringId.sequence} [${members}] +[${joined}] -[${left}]`;
}

/** A node with the quorum engine and a provider that the test controls. */
export class QuorumNode extends TestNode {
  /** The events of all clients, in the order in which they were written. */
  readonly written: Written[] = [];
  readonly engine;
  #sequence = 0;

  constructor(provider: string | null, options: QuorumEngineOptions = {}) {
    super();
    if (provider !== null) this.map.setString("quorum.provider", provider);
    this.engine = createQuorumEngine(options);
  }

  begin(): this {
    this.start(this.engine);
    return this;
  }

  /** The services that the quorum service has started. */
  get loaded(): string[] {
    return this.engines.slice(1).map(({ name }) => name);
  }

  client(name: string): QuorumTestClient {
    const client = new QuorumTestClient(this.engine);
    client.onEvent = (event) => this.written.push({ client: name, event });
    return client;
  }

  /** A ring forms, and the provider reports. */
  form(members: number[], transitional: number[], quorate: boolean, reason?: MembershipReason): void {
    this.#sequence += 4;
    const ringId = { representative: members[0]!, sequence: this.#sequence };
    this.changed(reason);
    this.engine.sync!.init({ transitional, members, ringId });
    this.engine.sync!.process();
    this.engine.sync!.activate();
    this.quorum.report(members, quorate, ringId);
  }

  /** Notifies the engine that the ring has changed. Only the reason matters to it. */
  changed(reason?: MembershipReason): void {
    const ring = { members: [], joined: [], left: [], ringId: { representative: 0, sequence: 0 } };
    for (const kind of ["transitional", "regular"] as const)
      this.engine.configurationChanged!({ ...ring, kind, ...(reason === undefined ? {} : { reason }) });
  }

  /** Returns the events that clients have received since the last call. */
  taken(): string[] {
    return this.written.splice(0).map(({ client, event }) => `${client} ${eventText(event.copy())}`);
  }
}
