import { jsonLine } from "../tool-failure.ts";
import { readServices, withNode } from "./local-node.ts";
import { listText } from "./status-text.ts";
import type { Subcommand } from "./subcommand.ts";

/** `corosync-service list` */
export const list: Subcommand = (command, context) =>
  command.description("Lists the services of this node.").action(async () => {
    const services = await withNode(context, readServices);
    context.streams.stdout(context.options.json ? jsonLine({ services }) : listText(services));
  });
