import { ByteSpan } from "@corosync/codec";
import { requestHeader, type ServiceEngine, type ServiceHost } from "@corosync/engine";
import { TotemGroups } from "@corosync/totem/internal";
import { expect, it } from "vitest";
import { createExecutive } from "../src/executive.ts";
import { idleService } from "./idle-service.ts";

const PACKET_BYTES = 1400;
const nothing = () => undefined;

/** An executive with one service, on a process-group layer whose packets the test orders. */
class Member {
  readonly groups: TotemGroups;
  /** The lengths of the service's payloads, as they were delivered. */
  readonly delivered: number[] = [];
  readonly #ring = {
    netMtuBytes: PACKET_BYTES,
    waitingTransAck: true,
    deliveredSeq: null,
    safeSeq: 0,
    isTokenComing: () => false,
    wakeHeldToken: nothing,
    onTokenSent: () => nothing,
    acknowledgeTransition: () => {
      this.#ring.waitingTransAck = false;
    },
    malformed: (_: string, reason: string) => expect.fail(reason),
    discarded: (_: number, reason: string) => expect.fail(reason),
  };
  #host!: ServiceHost;
  #received = 0;

  constructor(
    nodeId: number,
    synchronizes: boolean,
    readonly packets: { sender: number; packet: ByteSpan }[],
  ) {
    this.groups = new TotemGroups(nodeId, "synchronized");
    this.groups.ring = this.#ring;
    const service: ServiceEngine = {
      ...idleService(8),
      messages: [(_, { length }) => this.delivered.push(length - requestHeader.size)],
      ...(!synchronizes && { sync: null }),
      start: (host) => {
        this.#host = host;
      },
    };
    const clock = { nowMs: () => 0, setTimer: () => nothing };
    createExecutive({ totem: this.groups, services: [service], log: nothing, random: () => 0, ...clock });
  }

  send(payloadBytes: number): void {
    expect(this.#host.multicast(0, new ByteSpan(new Uint8Array(requestHeader.size + payloadBytes)))).toBe(
      true,
    );
  }

  receive(): this {
    for (const { sender, packet } of this.packets.slice(this.#received)) this.groups.receive(sender, packet);
    this.#received = this.packets.length;
    return this;
  }

  visit(): void {
    const bytes = new Uint8Array(PACKET_BYTES);
    this.groups.beginVisit(1);
    const length = this.groups.nextPacket(bytes, new DataView(bytes.buffer), 0, PACKET_BYTES);
    if (length > 0)
      this.packets.push({ sender: this.groups.nodeId, packet: new ByteSpan(bytes.slice(0, length)) });
  }

  install(sequence: number): void {
    this.#ring.waitingTransAck = true;
    const change = { members: [1, 2], left: [], joined: [], ringId: { representative: 1, sequence } };
    for (const kind of ["transitional", "regular"] as const)
      this.groups.configurationChanged({ kind, ...change });
  }
}

it.each([
  { synchronizing: [1, 2], rotations: 3 },
  { synchronizing: [2], rotations: 3 },
  { synchronizing: [], rotations: 2 },
])(
  "nothing is lost when a node sends after the synchronization has ended elsewhere, with a service on $synchronizing (spec totem 10.5)",
  ({ synchronizing, rotations }) => {
    const packets: Member["packets"] = [];
    const members = [1, 2].map(
      (id) =>
        new Member(
          id,
          synchronizing.some((other) => other === id),
          packets,
        ),
    );
    const sender = members[0]!;
    const rotate = (count: number) => {
      for (let i = 0; i < count; i++) for (const member of members) member.receive().visit();
    };
    for (const member of members) member.install(4);
    rotate(4);
    sender.send(4000);
    sender.send(4001);
    rotate(1);
    for (const member of members) member.receive().install(8);
    rotate(rotations);
    // The other node's last packet is late, so the sender is still synchronizing at its next visit.
    sender.send(32);
    sender.visit();
    rotate(10);
    for (const { delivered } of members) expect(delivered).toEqual([4000, 4001, 32]);
  },
);
