import { nameOrAddress, readNodes } from "@corosync/client/internal";
import { jsonLine } from "../tool-failure.ts";
import { type LocalService, withService } from "./local-node.ts";
import { statusText } from "./status-text.ts";
import type { Subcommand } from "./subcommand.ts";

/** `corosync-service status NAME` */
export const status: Subcommand = (command, context) =>
  command
    .description("Shows a service's status, members and operations.")
    .argument("<name>", "the service")
    .action(async (name) => {
      const report = (service: LocalService) =>
        context.options.json ? Promise.resolve(jsonLine(service.status)) : readableReport(service);
      context.streams.stdout(await withService(context, name, report));
    });

async function readableReport({ cluster, signal, status }: LocalService): Promise<string> {
  const [localId, nodes] = await Promise.all([
    cluster.cfg.localNodeId(signal),
    readNodes(cluster.cmap, signal),
  ]);
  const names = new Map(nodes.map((node) => [node.nodeId, nameOrAddress(node)]));
  return statusText(status, { localId, names });
}
