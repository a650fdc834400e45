import type { ByteSpan } from "@corosync/codec";
import { ChangingEnvelope } from "@corosync/crypto/internal";
import { type Knet, type KnetNetwork, type KnetOptions, openKnet } from "@corosync/knet";
import type { HostEvents, OpenDatagramSocket } from "@corosync/knet/internal";
import {
  checkOptions,
  expecting,
  FUNCTION,
  FUNCTION_OR_NULL,
  type LogLevel,
  NUMBER,
  OBJECT,
  type OptionSchemas,
  STRING,
} from "@corosync/support";
import type { PacketBatch } from "../ring/environment.ts";
import {
  OVERLOAD_ADVICE,
  oneWayText,
  repairedText,
  sendRefusalText,
  UNHEARD_ADVICE,
} from "../ring/path-warnings.ts";
import { HEADER_BYTES, PacketType, TARGET_NODE_ID_AT, TYPE_AT } from "../wire/header.ts";
import { loadPacketCalls } from "./packet-path.ts";
import { PendingDiscard } from "./pending-discard.ts";
import type { LinkStatus, Member, Transport, TransportInput, TransportReceiver } from "./transport.ts";
import { refuseMemberPorts, SOCKET_SETTINGS } from "./udp-options.ts";

/** The target node id in the header of a multicast. */
const ALL_NODES = 0;
const BITS_PER_BYTE = 8;

/** How the status of a link shows a missing address. */
const NO_ADDRESS = "";
const UNCONFIGURED_LINK: LinkStatus = {
  enabled: false,
  connected: false,
  dynamicallyConnected: false,
  mtuBytes: 0,
  source: NO_ADDRESS,
  destination: NO_ADDRESS,
};

/**
 * The link settings of the knet transport. The members' addresses on each link are not part of these settings; they
 * come from the ring's member list.
 */
export type KnetLinks = Omit<KnetNetwork, "hosts">;

/** The settings of the knet transport. */
export interface KnetSettings
  extends KnetLinks,
    Omit<
      KnetOptions,
      | keyof KnetNetwork
      | "hostId"
      | "insecure"
      | "received"
      | "reachable"
      | "oneWay"
      | "log"
      | "openDatagramSocket"
      | keyof HostEvents
    > {
  /** As in `UdpuSettings`: by default, the native sockets are used where they are available. */
  readonly openDatagramSocket?: OpenDatagramSocket | null;
  /** Called with knet's own log lines. By default, these lines go to the ring's log. */
  readonly log?: (level: LogLevel, text: string) => void;
}

const SETTINGS: OptionSchemas<KnetSettings> = {
  links: expecting(
    "a list of { port }",
    (value) => Array.isArray(value) && value.every((link) => typeof link === "object"),
  ),
  policy: STRING,
  mtuBytes: NUMBER,
  mtuSearchIntervalMs: NUMBER,
  envelope: SOCKET_SETTINGS.envelope,
  compression: OBJECT,
  findCodec: FUNCTION,
  openDatagramSocket: FUNCTION_OR_NULL,
  dscp: NUMBER,
  log: FUNCTION,
};

/**
 * Creates the kronosnet (knet) transport, for the `transport` option of `createRing`. The transport uses up to eight
 * redundant, encrypted links to each member, so the ring survives the failure of a link. Node ids must not exceed
 * 65535.
 *
 * @example
 * ```ts
 * import { createRing, knet } from "@corosync/totem";
 *
 * // Each member has one address for each link.
 * const members = [
 *   { nodeId: 1, addresses: ["10.0.0.1", "10.0.1.1"] },
 *   { nodeId: 2, addresses: ["10.0.0.2", "10.0.1.2"] },
 * ];
 * const transport = knet({ links: [{ port: 5405 }, { port: 5406 }] });
 * const ring = await createRing({ nodeId: 1, members, transport, secret: process.env["RING_SECRET"] });
 * await ring.waitForMembers(2);
 * ```
 * @returns a function that opens the transport. Its promise rejects with the errors of `openKnet` of `@corosync/knet`.
 */
export function knet(settings: KnetSettings): (input: TransportInput) => Promise<KnetTransport> {
  checkOptions(settings, SETTINGS, ["links"]);
  return (input) => KnetTransport.open(settings, input);
}

/** The transport that `knet` opens. It sends each packet of the ring as one knet message (spec knet 10). */
export class KnetTransport implements Transport {
  readonly packetBytes: number;
  /** The underlying knet instance, which holds the state and the counters of the links. */
  readonly knet: Knet;
  /**
   * Called after the member list or the links have changed. The property holds a single callback, so it can serve only
   * one observer, such as the daemon's link status.
   */
  changed: () => void = () => undefined;
  #links: KnetLinks;
  #members: readonly Member[];
  #receiver: TransportReceiver | null = null;
  readonly #nodeId: number;
  readonly #log: TransportInput["log"];
  readonly #envelope: KnetSettings["envelope"];
  readonly #discard = new PendingDiscard();
  /** The names of senders in the log. */
  readonly #names = new Map<number, string>();

  private constructor(
    settings: KnetSettings,
    { nodeId, members, config, log }: TransportInput,
    opened: Knet,
  ) {
    this.packetBytes = config.netMtuBytes;
    this.knet = opened;
    this.#links = settings;
    this.#envelope = settings.envelope;
    this.#members = members;
    this.#nodeId = nodeId;
    this.#log = log;
  }

  /** Opens the transport. Do not call this method directly; use the function `knet` instead. */
  static async open(settings: KnetSettings, input: TransportInput): Promise<KnetTransport> {
    // Knet needs its callbacks before the transport exists. What arrives until then is dropped.
    let transport: KnetTransport | null = null;
    const receiver = () => (transport === null ? null : transport.#receiver);
    const envelope = settings.envelope ?? input.envelope?.("knet") ?? null;
    if (envelope === null)
      input.checkUnprotected?.(input.members.find(({ nodeId }) => nodeId === input.nodeId)?.addresses ?? []);
    else input.declareProtected?.();
    const { openDatagramSocket = (await loadPacketCalls()).openDatagramSocket } = settings;
    const opened = await openKnet({
      log: input.log,
      ...settings,
      openDatagramSocket,
      envelope,
      // The ring's owner decides whether clear text is allowed.
      insecure: envelope === null,
      hostId: input.nodeId,
      hosts: hostsOf(input.members),
      received: (message, from) => {
        if (transport !== null) transport.#receive(message, from);
      },
      oneWay: (nodeId, link, isOneWay) => {
        if (transport !== null) transport.#logOneWay(nodeId, link, isOneWay);
      },
      suspect: (nodeId, evidence) => receiver()?.suspect(nodeId, evidence),
      restored: () => receiver()?.restored?.(),
      heard: (nodeId) => receiver()?.heard(nodeId),
      pathChanged: (nodeId) => receiver()?.pathChanged(nodeId),
      unlisted: (address) => {
        receiver()?.unlisted?.(address);
        input.unlistedSender?.(address);
      },
      unknownHost: (nodeId) => input.unlistedSender?.(`node ${nodeId}`),
      undecryptable: (address) => input.undecryptable?.(address),
    });
    transport = new KnetTransport(settings, input, opened);
    return transport;
  }

  get fragmentBytes(): number {
    return this.knet.core.dataMtuBytes;
  }

  get congested(): boolean {
    return this.knet.congested;
  }

  get replays(): { packets: number } {
    return this.knet.core.replays;
  }

  start(receiver: TransportReceiver): void {
    this.#receiver = receiver;
    this.#ownAddresses().forEach((address, link) => {
      const port = this.#links.links[link]?.port;
      if (address === null || port === undefined) return;
      this.#log("info", `Configuring link ${link}`);
      this.#log("info", `Link ${link} uses address ${address} and port ${port}`);
    });
  }

  #ownAddresses(): Member["addresses"] {
    return this.#members.find((member) => member.nodeId === this.#nodeId)?.addresses ?? [];
  }

  multicast(batch: PacketBatch): void {
    const { repairTarget } = batch;
    if (repairTarget === null) this.knet.multicastBatch(batch);
    else
      for (const packet of batch.packets())
        for (const id of repairTarget.nodeIds) this.knet.send(id, packet, repairTarget.fragmentCopies);
  }

  multicastControl(packet: Uint8Array): void {
    this.knet.multicast(packet);
  }

  sendToken(nodeId: number, token: Uint8Array, length: number): boolean {
    // C receivers expect their own id in the header of a unicast packet.
    const packet = token.slice(0, length);
    // A mcast stays addressed to all, because its receiver may retransmit it.
    if (packet[TYPE_AT] !== PacketType.mcast) writeUint32LE(packet, TARGET_NODE_ID_AT, nodeId);
    this.knet.send(nodeId, packet);
    return this.#members.some((member) => member.nodeId === nodeId);
  }

  #receive(packet: ByteSpan, from: number): void {
    this.#discard.packetArrived();
    if (this.#receiver === null || this.#discard.isActive) return;
    const target = packet.length < HEADER_BYTES ? ALL_NODES : packet.u32(TARGET_NODE_ID_AT);
    if (target !== ALL_NODES && target !== this.#nodeId) return;
    this.#receiver.receive(packet, this.#nameOf(from));
  }

  /** Logs a one-way link with the same wording as the ring uses over udpu, where it detects such links itself. */
  #logOneWay(nodeId: number, link: number, isOneWay: boolean): void {
    const { links } = this.#links;
    const linkCount = links.filter((one) => one !== null).length;
    const where = linkCount > 1 ? ` on link ${link}` : "";
    if (!isOneWay) {
      this.#log("notice", repairedText(nodeId, where));
      return;
    }
    const error = this.knet.core.hosts.get(nodeId)?.links[link]?.counters.pingError;
    const refusal = sendRefusalText(nodeId, error, where);
    this.#log("warning", refusal ?? oneWayText(nodeId, this.#oneWayAdvice(link), where));
  }

  #oneWayAdvice(link: number): string {
    if (this.#envelope instanceof ChangingEnvelope && this.#envelope.isChanging)
      return "A change of key is in progress, and that node may not have the key that this node is sending with. Install the same key on all nodes, and reload.";
    if (this.#receiver?.isOverloaded?.()) return OVERLOAD_ADVICE;
    if (this.knet.core.isUnheard(link)) return UNHEARD_ADVICE;
    return `Check that UDP port ${this.#links.links[link]?.port} is open there.`;
  }

  sendError(nodeId: number): string | null {
    const links = this.knet.core.hosts.get(nodeId)?.links ?? [];
    const errors = links.flatMap((link) => (link === undefined ? [] : [link.counters.pingError]));
    return errors.includes(null) ? null : (errors[0] ?? null);
  }

  isOneWay(nodeId: number): boolean {
    return this.knet.core.isOneWay(nodeId);
  }

  ping(nodeId: number): boolean {
    return this.knet.core.ping(nodeId);
  }

  checkLinks(nodeId: number): void {
    this.knet.core.checkLinks(nodeId);
  }

  restartLinkTimeouts(): void {
    this.knet.core.restartLinkTimeouts();
  }

  isProven(nodeId: number): boolean {
    return this.knet.core.isProven(nodeId);
  }

  dropOvertaken(): void {
    this.knet.core.dropOvertaken();
  }

  #nameOf(nodeId: number): string {
    const known = this.#names.get(nodeId);
    if (known !== undefined) return known;
    const name = `node ${nodeId}`;
    this.#names.set(nodeId, name);
    return name;
  }

  async setMemberList(members: readonly Member[]): Promise<void> {
    const hosts = hostsOf(members);
    this.#members = members;
    await this.knet.setNetwork({ ...this.#links, hosts });
    this.changed();
  }

  /**
   * Replaces the link settings. The change takes effect at the next call of `setMemberList`, because a new link cannot
   * be used until the members' addresses on that link are known.
   */
  setLinks(links: KnetLinks): void {
    this.#links = links;
  }

  links(nodeId: number): readonly LinkStatus[] {
    const own = this.#ownAddresses();
    const { core } = this.knet;
    const links = core.hosts.get(nodeId)?.links ?? [];
    return Array.from(links, (link, number) => {
      if (link === undefined) return { ...UNCONFIGURED_LINK };
      return {
        enabled: true,
        connected: link.connected,
        dynamicallyConnected: false,
        mtuBytes: core.linkMtuBytes(link),
        source: own[number] ?? NO_ADDRESS,
        destination: link.address,
      };
    });
  }

  block(nodeIds: readonly number[]): void {
    this.knet.block(nodeIds);
  }

  discardPending(): void {
    this.#discard.start();
  }

  close(): Promise<void> {
    return this.knet.close();
  }
}

/** Writes byte by byte, because a DataView would have to be allocated for each token. */
function writeUint32LE(bytes: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < Uint32Array.BYTES_PER_ELEMENT; i++) bytes[at + i] = value >>> (BITS_PER_BYTE * i);
}

function hostsOf(members: readonly Member[]): KnetNetwork["hosts"] {
  refuseMemberPorts(members, "knet");
  return members.map(({ nodeId, addresses }) => ({ hostId: nodeId, addresses }));
}
