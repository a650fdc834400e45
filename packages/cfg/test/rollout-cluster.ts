import { requestHeader, responseHeader } from "@corosync/engine";
import { writeRequestHeader } from "@corosync/engine/internal";
import { TestClient, TestNode, TestRing } from "@corosync/engine/testing";
import { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import {
  decodeJson,
  encodeJson,
  OUTCOME,
  type Proposal,
  REQUEST_ID,
  type RolloutOutcome,
  type RolloutState,
  STATE,
} from "../src/rollout/messages.ts";
import { createRolloutEngine, type RolloutServiceEngine } from "../src/rollout/rollout-engine.ts";
import { MemoryDisk, MemoryStore } from "../src/testing/index.ts";

/** A file for these tests. It is long enough to take several chunks. */
export function file(version: number, nodeIds: readonly number[] = [1, 2, 3], note = ""): string {
  return `${version} ${nodeIds.join(",")} ${note}\n${"# é\n".repeat(500)}`;
}

export const [OLD, NEW] = [file(1), file(2)];
/** Longer than every deadline of a change. */
export const LONG_MS = 13_000;

const nodeIdsOf = (text: string) => text.split(" ")[1]!.split(",").map(Number);

/** A node of the scripted ring. Its disk, reloads and datagrams work in steps that the test takes. */
export class RolloutNode extends TestNode {
  readonly store: MemoryStore;
  readonly channel: OutOfBandChannel;
  readonly engine: RolloutServiceEngine;
  readonly datagrams: { readonly to: number; readonly bytes: Uint8Array }[] = [];
  protection: "none" | "authenticated" | "encrypted" = "encrypted";
  acceptsFiles = true;
  isKeyChanging = false;
  hasStopped = false;

  constructor(nodeId: number, disk: MemoryDisk) {
    super(nodeId);
    this.store = new MemoryStore(disk, (text) => ({
      version: text.split(" ")[0]!,
      nodeIds: nodeIdsOf(text).includes(nodeId) ? nodeIdsOf(text) : null,
    }));
    const peers = () => nodeIdsOf(this.store.loaded).filter((id) => id !== nodeId);
    let fetches = 0;
    this.channel = new OutOfBandChannel({
      datagramBytes: 1200,
      now: () => this.nowMs,
      setTimer: (ms, expired) => this.setTimer(ms, expired),
      random: () => ++fetches,
      isPeer: (id) => peers().includes(id),
      send: (to, bytes) => void this.datagrams.push({ to: to!, bytes }),
    });
    const environment = {
      store: this.store,
      acceptsFiles: () => this.acceptsFiles,
      protection: () => this.protection,
      isKeyChanging: () => this.isKeyChanging,
      peers,
      channel: () => this.channel,
      stop: () => {
        this.hasStopped = true;
      },
    };
    this.ownerUid = 1000;
    this.engine = this.start(createRolloutEngine(environment));
  }

  state(): RolloutState {
    const request = requestHeader.encode({ id: REQUEST_ID.state, size: requestHeader.size });
    return decodeJson(responseHeader.size, new TestClient(this.engine).responseTo(request), STATE);
  }

  /** Proposes a file. Returns a function that gives the outcome, or null while there is none. */
  propose(text: string, options: Partial<Proposal> = {}): () => RolloutOutcome | null {
    const { stamp: base, ring } = this.state();
    const proposal: Proposal = {
      text,
      base,
      ring,
      replaces: [base.digest],
      isDryRun: false,
      holdMs: 100,
      needsQuorum: false,
      ...options,
    };
    const request = encodeJson(requestHeader.size, proposal);
    writeRequestHeader(request, REQUEST_ID.propose);
    const client = new TestClient(this.engine);
    client.ask(request);
    return () =>
      client.responses[0] ? decodeJson(responseHeader.size, client.responses[0].copy(), OUTCOME) : null;
  }
}

/** Nodes that run one small step at a time, so that a fault can strike between any two. */
export class RolloutCluster extends TestRing<RolloutNode> {
  elapsedMs = 0;
  readonly disks = new Map<number, MemoryDisk>();
  /** The groups of nodes between which packets pass. */
  #parts: readonly (readonly number[])[] = [];

  /** @param sequence that of the ring that has committed the first file, or 0 if it was written by hand */
  constructor(
    readonly ids: readonly number[] = [1, 2, 3],
    sequence = 1,
  ) {
    super();
    for (const id of ids) {
      this.disks.set(id, new MemoryDisk(file(1, ids), sequence));
      this.restart(id);
    }
    this.split(ids);
  }

  /** Starts a node from its disk, in a ring of its own. */
  restart(id: number): RolloutNode {
    const node = this.add(new RolloutNode(id, this.disks.get(id)!));
    this.form(id);
    return node;
  }

  /** Cuts the network. The rings do not notice, but carry no messages any more. */
  cut(...parts: readonly (readonly number[])[]): void {
    this.#parts = parts;
  }

  /** Cuts or heals the network, and forms a ring in each part. Messages that a node has not delivered are lost. */
  split(...parts: readonly (readonly number[])[]): void {
    this.cut(...parts);
    for (const part of parts) this.form(...part);
  }

  override install(nodeIds: readonly number[]) {
    return super.install(nodeIds, 0);
  }

  /** A synchronization settles only its own ring. */
  override settle(): void {
    while (this.#ringStep((node) => node.synchronizing));
  }

  /** Takes one step: a delivery, a multicast, a piece of disk work or a datagram, or else lets time pass. */
  step(): void {
    if (this.#ringStep(() => true)) return;
    for (const node of this.nodes.values()) {
      if (node.hasStopped) {
        this.remove(node.nodeId);
        const others = node.ring!.members.filter(
          (id) => this.#reaches(node.nodeId, id) && this.nodes.has(id),
        );
        if (others.length > 0) this.form(...others);
        return;
      }
      if (node.store.work.length > 0) {
        node.store.work.shift()!();
        return;
      }
      const datagram = node.datagrams.shift();
      if (datagram === undefined) continue;
      if (this.#reaches(node.nodeId, datagram.to))
        this.nodes.get(datagram.to)?.channel.receive(node.nodeId, datagram.bytes, "");
      return;
    }
    const nodes = [...this.nodes.values()];
    const waits = nodes.flatMap(({ timers, nowMs }) => timers.map(({ atMs }) => atMs - nowMs));
    const ms = Math.min(60_000, ...waits);
    this.elapsedMs += ms;
    for (const node of nodes) node.pass(ms);
  }

  /** The file that each running node has on its disk and runs with, or a text that says that they differ. */
  get files(): string[] {
    return [...this.nodes.values()].map(({ store: { disk, loaded } }) =>
      disk.text === loaded ? loaded : "disk and ring differ",
    );
  }

  /** Runs until the time has passed. */
  run(ms: number): void {
    for (const endMs = this.elapsedMs + ms; this.elapsedMs <= endMs;) this.step();
  }

  #reaches(from: number, to: number): boolean {
    return this.#parts.some((part) => part.includes(from) && part.includes(to));
  }

  #ringStep(mayRun: (node: RolloutNode) => boolean): boolean {
    const isWhole = ({ nodeId, ring }: RolloutNode) =>
      ring!.members.every(
        (id) => this.nodes.get(id)?.ring === ring && (id === nodeId || this.#reaches(nodeId, id)),
      );
    const nodes = [...this.nodes.values()].filter(
      (node) => node.ring !== null && mayRun(node) && isWhole(node),
    );
    if (nodes.some((node) => this.catchUp(node, 1))) return true;
    const sender = nodes.find(({ sent }) => sent.length > 0);
    if (sender === undefined) return false;
    sender.ring!.log.push({ sender: sender.nodeId, message: sender.sent.shift()! });
    return true;
  }
}
