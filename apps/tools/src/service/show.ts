import { InvalidArgumentError } from "@commander-js/extra-typings";
import { administer } from "./administer.ts";
import { printValue } from "./print-value.ts";
import type { Subcommand } from "./subcommand.ts";

/** One step of a path: a name after an optional dot, an index in brackets, or a JSON string in brackets. */
const STEP = /\.?([^.[]+)|\.?\[(\d+)\]|\.?\[("(?:[^"\\]|\\.)*")\]/gy;

/** `corosync-service show NAME [PATH]` */
export const show: Subcommand = (command, context) =>
  command
    .description("Prints the state, or a part of it.")
    .argument("<name>", "the service")
    .argument("[path]", 'the part, such as orders.17.items or users["a.b"]', parsePath)
    .option("-l, --local", "print this node's copy, even if the service is waiting", false)
    .action(async (name, path, { local }) => {
      let value: unknown;
      await administer(context, name, async ({ admin, whenReady, progress }) => {
        value = await whenReady(() =>
          admin.show(path ?? [], { isLocal: local, progress: progress("Reading") }),
        );
      });
      await printValue(context, context.options.json ? { ok: true, result: value } : value);
    });

export function parsePath(text: string): string[] {
  const steps = [...text.matchAll(STEP)];
  const rest = text.slice(steps.reduce((length, [whole]) => length + whole.length, 0));
  try {
    if (rest === "" || text === ".")
      return steps.map(([, name, index, quoted]) => name ?? index ?? JSON.parse(quoted!));
  } catch {
    // A string with an invalid escape is reported like any other malformed path.
  }
  throw new InvalidArgumentError(
    'Separate the keys with dots, as in orders.17.items. Write a key that has a dot or a bracket as a JSON string in brackets, as in users["a.b"].',
  );
}
