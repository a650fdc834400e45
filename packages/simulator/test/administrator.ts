import { CsError, soleConnection } from "@corosync/engine";
import { AdminClient } from "@corosync/service/internal";
import type { Cluster } from "../src/cluster.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";

const POLL_MS = 5;

/** Sends the requests of `corosync-service` to the nodes of a simulated cluster, from a script that runs in virtual time. */
export class Administrator {
  hasEnded = false;

  constructor(
    readonly cluster: Cluster,
    readonly serviceName: string,
  ) {}

  get nowMs(): number {
    return this.cluster.context.scheduler.nowMs;
  }

  /** Calls `step` again and again until the faults end. An error fails the run. */
  repeat(pauseMs: () => number, step: () => Promise<void>): void {
    const loop = async () => {
      for (await this.sleep(pauseMs()); !this.hasEnded; await this.sleep(pauseMs())) await step();
    };
    loop().catch((error) => this.cluster.context.scheduler.fail(error));
  }

  sleep(ms: number): Promise<void> {
    const { scheduler } = this.cluster.context;
    return new Promise((resolve) =>
      scheduler.queue.after(ms, () => {
        scheduler.settlePromises();
        resolve();
      }),
    );
  }

  /** Resolves with the result of `work`, or with null if the node refuses a request, is interrupted, or dies. */
  async ask<Result>(
    node: SimulatedNode,
    work: (admin: AdminClient) => Promise<Result>,
  ): Promise<Result | null> {
    if (!node.alive || this.hasEnded) return null;
    let isDone = false;
    const request = async () => {
      const connection = await node.open(this.serviceName);
      const admin = new AdminClient(this.serviceName, soleConnection(connection));
      return await work(admin).finally(() => void connection.close());
    };
    // A dead node does not close its connections.
    const death = async () => {
      while (node.alive && !isDone) await this.sleep(POLL_MS);
      return null;
    };
    try {
      return await Promise.race([request(), death()]);
    } catch (error) {
      if (error instanceof CsError) return null;
      throw error;
    } finally {
      isDone = true;
    }
  }
}
