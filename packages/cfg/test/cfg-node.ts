import { encodeRequest } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { TestClient, TestNode } from "@corosync/engine/testing";
import type { ReloadOutcome } from "../src/engine/environment.ts";
import { type CfgEnvironment, createCfgEngine } from "../src/index.ts";
import * as protocol from "../src/protocol/index.ts";

/** A client with a method for each cfg request. Each returns the result of `request`. */
export class CfgTestClient extends TestClient {
  bare(id: number) {
    return this.request(encodeBareRequest(id));
  }

  tryShutdown(flags: number) {
    const { tryShutdown } = protocol.REQUEST_ID;
    return this.request(encodeRequest(tryShutdown, protocol.tryShutdownRequest, { flags }));
  }

  reply(yes: boolean) {
    const response = yes ? 1 : 0;
    const { replyToShutdown } = protocol.REQUEST_ID;
    return this.request(encodeRequest(replyToShutdown, protocol.replyToShutdownRequest, { response }));
  }

  track() {
    const fields = { flags: 0 };
    return this.request(encodeRequest(protocol.REQUEST_ID.trackStart, protocol.trackStartRequest, fields));
  }

  untrack() {
    return this.bare(protocol.REQUEST_ID.trackStop);
  }

  kill(nodeId: number, reason: string) {
    const fields = { nodeId, reason: new TextEncoder().encode(reason) };
    return this.request(encodeRequest(protocol.REQUEST_ID.killNode, protocol.killNodeRequest, fields));
  }

  /** Flags of the test-shutdown events so far. */
  asked(): number[] {
    return this.events.map((event) => protocol.testShutdownEvent.decode(event.copy()).flags);
  }
}

/** A node with the cfg engine and an environment that the test controls. */
export class CfgNode extends TestNode {
  /** The calls that the engine has made to its environment. */
  readonly done: string[] = [];
  readonly reloads: ((outcome: ReloadOutcome) => void)[] = [];
  /** The outcome with which reloads finish at once. If it is null, the test finishes them. */
  reloadOutcome: ReloadOutcome | null = { error: null, pendingSuite: null };
  readonly engine;

  /** The members that were last reported to hold up a key change. */
  blockedBy: readonly number[] = [];

  constructor(environment: Partial<CfgEnvironment> = {}, nodeId = 1) {
    super(nodeId);
    const machine: CfgEnvironment = {
      ringStatus: () => [{ name: "0 192.0.2.1", status: "OK" }],
      nodeStatus: () => "CS_ERR_FAILED_OPERATION",
      nodeAddresses: () => null,
      reopenLogFiles: () => this.done.push("reopen"),
      reload: (done) => {
        this.done.push("reload");
        if (this.reloadOutcome === null) this.reloads.push(done);
        else done(this.reloadOutcome);
      },
      cryptoBlocked: (nodeIds) => {
        this.blockedBy = nodeIds;
      },
      activateCrypto: () => this.done.push("activate"),
      cleanUpCrypto: () => this.done.push("cleanup"),
      shutDown: () => this.done.push("shutdown"),
      die: (killerId) => this.done.push(`die for ${killerId}`),
    };
    this.engine = this.start(createCfgEngine({ ...machine, ...environment }));
  }

  client(): CfgTestClient {
    return new CfgTestClient(this.engine);
  }

  /** Installs a ring with these members and completes its synchronization. */
  members(...members: number[]): void {
    const ringId = { representative: members[0]!, sequence: 4 };
    this.engine.configurationChanged!({ kind: "regular", members, left: [], joined: [], ringId });
    this.engine.synchronized!();
  }
}
