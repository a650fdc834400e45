import { CommanderError } from "@commander-js/extra-typings";
import { asFailure } from "../daemon-call.ts";
import { seconds, toolCommand, usageExitCode } from "../tool-command.ts";
import { failureJson } from "../tool-failure.ts";
import { backup } from "./backup.ts";
import { call } from "./call.ts";
import { CallFailure } from "./call-failure.ts";
import { consumers } from "./consumers.ts";
import { force } from "./force.ts";
import { list } from "./list.ts";
import { log } from "./log.ts";
import { printValue } from "./print-value.ts";
import { resetTime } from "./reset-time.ts";
import { restore } from "./restore.ts";
import { show } from "./show.ts";
import { status } from "./status.ts";
import { type Context, EXIT, note, PROGRAM, type ServiceStreams } from "./subcommand.ts";
import { watch } from "./watch.ts";

const SUBCOMMANDS = {
  list,
  status,
  call,
  watch,
  consumers,
  show,
  log,
  backup,
  restore,
  force,
  "reset-time": resetTime,
};

/**
 * corosync-service: inspects and calls the services that were made with `defineService`.
 * @param args the command line after the program's name
 * @returns the exit code
 */
export async function runService(args: readonly string[], streams: ServiceStreams): Promise<number> {
  const program = toolCommand(PROGRAM, streams)
    .helpCommand(false)
    .configureHelp({ showGlobalOptions: true })
    .description("Inspects, calls and backs up the services of a daemon or an embedded node on this host.")
    .option("--json", "print JSON, one value per line", false)
    .option(
      "-t, --timeout <seconds>",
      "how long to wait for the node and the service; 0 is no limit",
      seconds,
      30,
    )
    .option(
      "-d, --socket-dir <directory>",
      "the directory of the node's sockets (default: COROSYNC_SOCKET_DIR)",
    );
  const context: Context = { streams, options: program.opts() };
  for (const [name, define] of Object.entries(SUBCOMMANDS)) define(program.command(name), context);
  try {
    await program.parseAsync(args, { from: "user" });
    return 0;
  } catch (error) {
    if (error instanceof CommanderError)
      return usageExitCode(error, EXIT.usage, args.includes("--json") ? streams : null);
    return await report(error, context);
  } finally {
    streams.waitFor(null);
  }
}

async function report(error: unknown, context: Context): Promise<number> {
  const { message, code, exitCode, reason } = asFailure(error);
  note(context, message);
  if (!context.options.json) return exitCode;
  if (error instanceof CallFailure) await printValue(context, { ok: false, error: code, ...error.details });
  else context.streams.stdout(failureJson(code, reason ?? message));
  return exitCode;
}
