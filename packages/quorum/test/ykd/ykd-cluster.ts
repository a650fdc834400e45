import { QuorumState } from "@corosync/engine";
import { BusNode, TotalOrderBus } from "@corosync/engine/testing";
import { startYkd } from "@corosync/quorum/internal";

/** A node that runs the ykd provider. */
export class YkdNode extends BusNode {
  readonly quorum = new QuorumState();
  readonly log: string[] = [];

  serviceQueue: "current" | "normal" = "current";

  constructor(nodeId: number) {
    super(nodeId);
    const write = (text: string) => void this.log.push(text);
    const host = {
      quorum: this.quorum,
      logRarely: (level: string, _subject: string, text: string) => write(`${level} ${text}`),
    };
    startYkd(host, {
      ring: this,
      queue: () => this.serviceQueue,
      log: (level, text) => write(`${level} ${text}`),
    });
  }
}

/** Nodes whose rings form as the test says. */
export class YkdCluster extends TotalOrderBus<YkdNode> {
  constructor(size: number) {
    super();
    for (let nodeId = 1; nodeId <= size; nodeId++) this.add(new YkdNode(nodeId));
  }

  /** Returns the messages of a node's ring, with their senders. */
  carried(nodeId: number) {
    return this.node(nodeId).ring!.log.map(({ sender, message }) => ({ sender, message: message.bytes }));
  }

  /** All members get a message that the provider of `sender` did not multicast. */
  deliver(sender: number, bytes: Uint8Array): void {
    const { log, members } = this.node(sender).ring!;
    log.push({ sender, message: { group: "ykd", bytes } });
    for (const nodeId of members) this.catchUp(this.node(nodeId));
  }

  /** Forms these rings and lets them decide. @returns the nodes that are quorate, in all rings */
  decide(...rings: readonly (readonly number[])[]): number[] {
    for (const members of rings) this.install(members);
    this.settle();
    return this.quorate;
  }

  get quorate(): number[] {
    return [...this.nodes.values()].filter(({ quorum }) => quorum.quorate).map(({ nodeId }) => nodeId);
  }
}
