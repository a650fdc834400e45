import { InvalidArgumentError } from "@commander-js/extra-typings";
import type { DetailedServiceStatus, OperationStatus } from "@corosync/client";
import { KEY_CHARACTERS_MAX } from "@corosync/service/internal";
import { ToolFailure } from "../tool-failure.ts";
import { readArgument } from "./call-argument.ts";
import { callFailureOf } from "./call-failure.ts";
import { explainWait, type LocalService, withService } from "./local-node.ts";
import { printValue } from "./print-value.ts";
import { clientOf } from "./service-client.ts";
import { EXIT, type Subcommand } from "./subcommand.ts";

/** `corosync-service call NAME OPERATION [JSON]` */
export const call: Subcommand = (command, context) =>
  command
    .description("Runs a command or a query, and prints the result.")
    .argument("<name>", "the service")
    .argument("<operation>", "the command or query")
    .argument("[json]", "the argument, or - to read it from standard input")
    .option("-k, --key <key>", "an idempotency key: a command with this key runs only once", parseKey)
    .option("-l, --local", "answer a query from this node's state, without asking the other nodes", false)
    .action(async (name, operation, json, { key, local }) => {
      const argument = await readArgument(json, context.streams);
      const hasKey = key !== undefined;
      const run = async (service: LocalService) => {
        const { kind } = findOperation(service.status, operation);
        if (local && kind === "command") {
          const text = `--local applies only to queries, but ${operation} is a command.`;
          throw new ToolFailure(text, "CS_ERR_INVALID_PARAM", EXIT.usage);
        }
        const options = { signal: service.signal, local, ...(hasKey && { idempotencyKey: key }) };
        if (kind === "command") context.streams.beginChange();
        const answer = clientOf(service)[operation]!(argument, options);
        const result = await explainWait(context, service, answer).catch((error) => {
          throw callFailureOf(error, { operation, kind, hasKey });
        });
        if (context.options.json) await printValue(context, { ok: true, result });
        else if (kind === "command" && result === undefined) context.streams.stdout("OK\n");
        else await printValue(context, result);
      };
      await withService(context, name, run, { reconnect: true });
    });

/** An empty variable in a script must not pass for a key. */
function parseKey(text: string): string {
  if (text !== "" && text.length <= KEY_CHARACTERS_MAX) return text;
  throw new InvalidArgumentError(`The key must have 1 to ${KEY_CHARACTERS_MAX} characters.`);
}

/** @throws ToolFailure that lists the service's operations, if none has this name */
function findOperation({ name, operations }: DetailedServiceStatus, wanted: string): OperationStatus {
  const found = operations.find((operation) => operation.name === wanted);
  if (found !== undefined) return found;
  const namesOf = (kind: OperationStatus["kind"]) =>
    operations.flatMap((operation) => (operation.kind === kind ? [operation.name] : [])).join(", ") || "none";
  throw new ToolFailure(
    `Service ${name} has no operation "${wanted}". Commands: ${namesOf("command")}. Queries: ${namesOf("query")}.`,
    "CS_ERR_NOT_EXIST",
  );
}
