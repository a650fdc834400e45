import { InvalidArgumentError } from "@commander-js/extra-typings";
import { CsError, type CsErrorName, OutcomeUnknownError, ServiceError } from "@corosync/client";
import { ToolFailure } from "../tool-failure.ts";
import { readArgument } from "./call-argument.ts";
import { explainWait, type LocalService, withService } from "./local-node.ts";
import { printValue } from "./print-value.ts";
import { clientOf } from "./service-client.ts";
import { type Context, EXIT, type Subcommand } from "./subcommand.ts";
import { valueLine } from "./values/write-value.ts";

/** A call that has failed. */
export class CallFailure extends ToolFailure {
  /** The fields of the JSON output. */
  readonly details: object;

  constructor(message: string, code: CsErrorName, details: object = {}, mayBeApplied = false) {
    super(message, code, mayBeApplied ? EXIT.mayBeApplied : EXIT.failed);
    this.details = { reason: message, mayBeApplied, ...details };
  }
}

interface Call {
  readonly operation: string;
  readonly argument: unknown;
  readonly key?: string;
  readonly local: boolean;
}

/** `corosync-service call NAME OPERATION [JSON]` */
export const call: Subcommand = (command, context) =>
  command
    .description("Runs a command or a query, and prints the result.")
    .argument("<name>", "the service")
    .argument("<operation>", "the command or query")
    .argument("[json]", "the argument, or - to read it from standard input")
    .option(
      "-k, --key <key>",
      "an idempotency key: a command with this key runs only once in 10 minutes",
      parseKey,
    )
    .option("-l, --local", "answer a query from this node's state, without asking the other nodes", false)
    .action(async (name, operation, json, options) => {
      const argument = await readArgument(json, context.streams);
      const use = (service: LocalService) => run(context, service, { operation, argument, ...options });
      await withService(context, name, use, { reconnect: options.key !== undefined });
    });

function parseKey(text: string): string {
  // An empty variable in a script must not pass for a key.
  if (text === "") throw new InvalidArgumentError("The key must not be empty.");
  return text;
}

async function run(context: Context, service: LocalService, call: Call): Promise<void> {
  const { operation, argument, key, local } = call;
  const options = { signal: service.signal, local, ...(key !== undefined && { idempotencyKey: key }) };
  const send = (kind: "commands" | "queries") =>
    clientOf(service, { [kind]: [operation] })[operation]!(argument, options);
  const answer = send("queries").catch((error) =>
    error instanceof CsError && error.code === "CS_ERR_NOT_SUPPORTED"
      ? send("commands")
      : Promise.reject(error),
  );
  const result = await explainWait(context, service, answer).catch((error) => {
    throw failureOf(error, context, service, call);
  });
  await printValue(context, context.options.json ? { ok: true, result } : result);
}

function failureOf(error: unknown, context: Context, { signal }: LocalService, call: Call): unknown {
  if (error instanceof ServiceError) {
    const { message, code, data } = error;
    const codeText = code === undefined ? "" : ` (code ${code})`;
    const dataText = data === undefined ? "" : ` (data ${valueLine(data)})`;
    const thrown = { message, ...(code !== undefined && { code }), ...(data !== undefined && { data }) };
    const text = `${call.operation} has thrown an error: ${message}${codeText}${dataText}`;
    return new CallFailure(text, "CS_ERR_FAILED_OPERATION", { thrown });
  }
  if (signal.aborted && error === signal.reason)
    return new CallFailure(`Timed out after ${context.options.timeout} s.`, "CS_ERR_TIMEOUT");
  if (error instanceof CsError)
    return new CallFailure(error.message, error.code, {}, error instanceof OutcomeUnknownError);
  return error;
}
