import { ConsumerCalls } from "@corosync/service/internal";
import { jsonLine, ToolFailure } from "../tool-failure.ts";
import { callFailureOf } from "./call-failure.ts";
import { explainWait, withService } from "./local-node.ts";
import { consumersText } from "./status-text.ts";
import type { Subcommand } from "./subcommand.ts";

/** `corosync-service consumers NAME [--remove CONSUMER]` */
export const consumers: Subcommand = (command, context) =>
  command
    .description("Lists the named consumers of a service's events, or removes one.")
    .argument("<name>", "the service")
    .option("--remove <consumer>", "remove this consumer, and the events that it has not acknowledged")
    .action((name, { remove }) =>
      withService(context, name, async (service) => {
        const { streams, options } = context;
        const calls = service.cluster.service({
          ipcName: name,
          createClient: (connector) => new ConsumerCalls(name, connector),
        });
        const answerOf = <Result>(call: Promise<Result>, kind: "command" | "query") =>
          explainWait(context, service, call).catch((error) => {
            throw callFailureOf(error, { operation: "consumers", kind, hasKey: false });
          });
        const list = await answerOf(calls.list(service.signal), "query");
        if (remove === undefined) {
          streams.stdout(options.json ? jsonLine({ consumers: list }) : consumersText(name, list));
          return;
        }
        const names = list.map((consumer) => consumer.name);
        if (!names.includes(remove)) {
          const text = `Service ${name} has no consumer "${remove}". Consumers: ${names.join(", ") || "none"}.`;
          throw new ToolFailure(text, "CS_ERR_NOT_EXIST");
        }
        streams.beginChange();
        if (!(await answerOf(calls.remove(remove, service.signal), "command")))
          throw new ToolFailure(
            `The consumer ${remove} has a subscriber. Stop that program first.`,
            "CS_ERR_BUSY",
          );
        streams.stdout(
          options.json
            ? jsonLine({ ok: true, removed: remove })
            : `The consumer ${remove} has been removed.\n`,
        );
      }),
    );
