import { once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { type Cluster, CsError, connect } from "@corosync/client";
import { connectStream, serviceAddress } from "@corosync/ipc";
import { createExporter } from "@corosync/tools";

/** Connects to a node. The error for a node that is not running says how to start it under `npm start`. */
function connectToNode(number: number, socketDirectory: string, signal: AbortSignal): Promise<Cluster> {
  return connect({
    open: (service, signal) =>
      connectStream({
        address: serviceAddress(service, socketDirectory),
        operation: `connect to node ${number}`,
        startAdvice: `Type "start ${number}" at the prompt of "npm start".`,
        ...(signal && { signal }),
      }),
    services: ["cmap"],
    waitUntilReady: false,
    signal,
  });
}

/** Serves the page of `corosync-exporter --ui` with data from any running node. */
export class ClusterPage {
  readonly #server: Server;

  /** @param socketDirectories the socket folders of nodes 1, 2 and so on; the first node that answers is used */
  constructor(socketDirectories: readonly string[]) {
    const connectToOne = async (signal: AbortSignal): Promise<Cluster> => {
      let refusal: unknown;
      for (const [index, socketDirectory] of socketDirectories.entries())
        try {
          return await connectToNode(index + 1, socketDirectory, signal);
        } catch (error) {
          if (!(error instanceof CsError)) throw error;
          refusal ??= error;
        }
      throw refusal;
    };
    this.#server = createExporter({ connect: connectToOne, log: () => undefined, page: true });
  }

  /** @returns the page's URL, which is reachable only from this machine */
  async listen(): Promise<string> {
    this.#server.listen(0, "127.0.0.1");
    await once(this.#server, "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
