import { resolve } from "node:path";
import { escapeControls } from "@corosync/support";
import { Command, InvalidArgumentError } from "commander";
import { servicePathFault } from "./service-path.ts";

export interface LocalClusterArguments {
  readonly nodes: number;
  /** How long the automatic demonstration runs, or null for interactive use. */
  readonly seconds: number | null;
  /** Keep the folder with configurations and logs. */
  readonly keep: boolean;
  /** A program to run beside each daemon, or null. */
  readonly run: string | null;
  /** The absolute paths of the services that each daemon loads. */
  readonly services: readonly string[];
}

const MAX_NODES = 8;
const MAX_SECONDS = 86_400;
/** The duration when there is neither a terminal nor `--seconds`. */
const DEFAULT_SECONDS = 10;

/**
 * Parses the arguments after the program's path. For `--help` or invalid arguments, commander prints a message and ends
 * the process.
 *
 * @param terminal whether a person can type and read
 */
export function parseArguments(args: readonly string[], terminal: boolean): LocalClusterArguments {
  const command = new Command("local-cluster")
    .configureOutput({ outputError: (text, write) => write(escapeControls(text, "\n")) })
    .description(
      "Runs a Corosync cluster on this machine, with one daemon per node on 127.0.0.1, 127.0.0.2, …",
    )
    .option("--nodes <count>", `number of nodes, 1 to ${MAX_NODES}`, wholeNumber(MAX_NODES), 3)
    .option(
      "--seconds <count>",
      "send messages for this long, check their order, and exit",
      wholeNumber(MAX_SECONDS),
    )
    .option("--keep", "keep the folder with configurations and logs")
    .option("--run <program>", "run a Node program on each node, with a free port in PORT")
    .option("--service <folder>", "load the service of a package or module; may be repeated", addService, [])
    .allowExcessArguments(false)
    .parse(args, { from: "user" });
  const options = command.opts<{
    nodes: number;
    seconds?: number;
    keep?: boolean;
    run?: string;
    service: string[];
  }>();
  return {
    nodes: options.nodes,
    // With --run, the user decides when to stop, even if the input is a pipe.
    seconds: options.seconds ?? (terminal || options.run !== undefined ? null : DEFAULT_SECONDS),
    keep: options.keep ?? false,
    run: options.run ?? null,
    services: options.service,
  };
}

function addService(arg: string, before: readonly string[]): string[] {
  const path = resolve(arg);
  const fault = servicePathFault(path);
  if (fault !== null) throw new InvalidArgumentError(fault);
  return [...before, path];
}

function wholeNumber(limit: number) {
  return (arg: string): number => {
    const value = /^\d{1,6}$/.test(arg) ? Number(arg) : 0;
    if (value < 1 || value > limit)
      throw new InvalidArgumentError(`The value must be a number from 1 to ${limit}.`);
    return value;
  };
}
