import { unavailability, withService } from "./local-node.ts";
import { printValue } from "./print-value.ts";
import { clientOf } from "./service-client.ts";
import { note, type Subcommand } from "./subcommand.ts";

/** `corosync-service watch NAME`: prints a line for each event, until the tool is interrupted. */
export const watch: Subcommand = (command, context) =>
  command
    .description("Prints the service's events from now on, until it is interrupted.")
    .argument("<name>", "the service")
    .action((name) =>
      withService(
        context,
        name,
        async (service) => {
          const events = await clientOf(service).subscribe({ signal: service.signal });
          note(context, `Watching service ${name}. ${unavailability(service.status) ?? ""}`.trimEnd());
          for await (const event of events) {
            // A service may emit an event of this type too.
            const isLost = event.type === "disconnected" && event.error instanceof Error;
            await printValue(context, isLost ? { type: event.type } : event, { oneLine: true });
            if (isLost)
              note(context, "The connection to the node is lost. Events are missed until the node is back.");
          }
        },
        { reconnect: true },
      ),
    );
