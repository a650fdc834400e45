import type { Cluster } from "@corosync/client";
import { type MemoryTransport, memoryTransport } from "@corosync/ipc";
import { connectNode } from "./connect-node.ts";
import { connectThread } from "./node-thread.ts";
import { type NodeOptions, startNode } from "./start-node.ts";
import { watchLoop } from "./watch-loop.ts";

/** The options of an embedded node, and a signal that aborts the wait for it. */
export interface OpenClusterOptions extends NodeOptions {
  readonly signal?: AbortSignal;
}

/**
 * Makes this program a node of a cluster, without a daemon. The ring and the services run inside the program, which
 * gets the same object as from `connect`. Resolves when the node is in a ring, perhaps alone. `close` leaves the
 * cluster.
 *
 * If you pass options, the node shares the program's thread. When the program blocks it for longer than the failure
 * timeout (0.8 s by default), the other nodes consider it dead, and a process warning is emitted. If you pass the URL of
 * a module whose default export is the options, the node runs in its own thread.
 * @throws RingIdFileError; the transport's error when it cannot be opened; the signal's reason; the module's error
 */
export async function openCluster(options: OpenClusterOptions | URL): Promise<Cluster> {
  if (options instanceof URL) return await connectThread(options);
  const transports = new Map<string, MemoryTransport>();
  const { node, leave } = await startNode(options, (service, handler) => {
    const transport = memoryTransport(handler, { service });
    transports.set(service, transport);
    return transport.server;
  });
  const { signal } = options;
  const { failureTimeoutMs, tokenTimeoutMs } = node.ringConfig;
  const unwatch = watchLoop(failureTimeoutMs || tokenTimeoutMs, (blockedMs) =>
    node.scheduleMisses.add(Date.now(), blockedMs),
  );
  const end = async () => {
    unwatch();
    await leave();
  };
  const open = (service: string) => transports.get(service)!.connect();
  return await connectNode({ open, ...(signal === undefined ? {} : { signal }) }, end);
}
