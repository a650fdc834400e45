import { startYkd } from "@corosync/quorum/internal";
import { QuorumState } from "@corosync/service";
import { BusNode, TotalOrderBus } from "@corosync/service/testing";

/** A node that runs the ykd provider. */
export class YkdNode extends BusNode {
  readonly quorum = new QuorumState();
  readonly log: string[] = [];

  constructor(nodeId: number) {
    super(nodeId);
    const write = (text: string) => void this.log.push(text);
    const host = {
      quorum: this.quorum,
      logRarely: (level: string, _subject: string, text: string) => write(`${level} ${text}`),
    };
    startYkd(host, { ring: this, log: (level, text) => write(`${level} ${text}`) });
  }
}

/** Nodes whose rings form as the test says. */
export class YkdCluster {
  readonly bus = new TotalOrderBus<YkdNode>();

  constructor(size: number) {
    for (let nodeId = 1; nodeId <= size; nodeId++) this.bus.add(new YkdNode(nodeId));
  }

  node(nodeId: number): YkdNode {
    return this.bus.nodes.get(nodeId)!;
  }

  /** Forms these rings without delivering any messages in them. */
  form(...rings: readonly (readonly number[])[]): void {
    for (const members of rings) this.bus.install(members);
  }

  /** Returns the messages of a node's ring, with their senders. */
  carried(nodeId: number) {
    return this.node(nodeId).ring!.log.map(({ sender, message }) => ({ sender, message: message.bytes }));
  }

  /** All members get a message that the provider of `sender` did not multicast. */
  deliver(sender: number, bytes: Uint8Array): void {
    const { log, members } = this.node(sender).ring!;
    log.push({ sender, message: { group: "ykd", bytes } });
    for (const nodeId of members) this.bus.catchUp(this.node(nodeId));
  }

  /** Forms these rings and lets them decide. @returns the nodes that are quorate, in all rings */
  settle(...rings: readonly (readonly number[])[]): number[] {
    this.form(...rings);
    this.bus.settle();
    return this.quorate;
  }

  get quorate(): number[] {
    return [...this.bus.nodes.values()].filter(({ quorum }) => quorum.quorate).map(({ nodeId }) => nodeId);
  }
}
