import { once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { type Cluster, CsError, connect } from "@corosync/client";
import { createExporter } from "@corosync/tools";

/** Serves the page of `corosync-exporter --ui` with data from any running node. */
export class ClusterPage {
  readonly #server: Server;

  /** @param socketDirectories the socket folders of all nodes; the first node that answers is used */
  constructor(socketDirectories: readonly string[]) {
    const connectToOne = async (signal: AbortSignal): Promise<Cluster> => {
      let refusal: unknown;
      for (const socketDirectory of socketDirectories)
        try {
          return await connect({ socketDirectory, services: ["cmap"], waitUntilReady: false, signal });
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
