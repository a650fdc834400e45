import { CommanderError } from "@commander-js/extra-typings";
import { asFailure } from "../daemon-call.ts";
import { toolCommand, usageExitCode } from "../tool-command.ts";
import { failureJson, ToolFailure } from "../tool-failure.ts";
import type { ToolStreams } from "../tool-streams.ts";
import { apply, remove, rotateKey } from "./change-subcommands.ts";
import { init } from "./init.ts";
import { invite } from "./invite.ts";
import { join } from "./join.ts";
import { usageFailure } from "./subcommand.ts";

const PROGRAM = "corosync-cluster";
const SUBCOMMANDS = { init, join, invite, apply, remove, "rotate-key": rotateKey };

/**
 * corosync-cluster: sets up a cluster and changes it.
 * @param args the command line after the program's name
 * @returns the exit code
 */
export async function runCluster(args: readonly string[], streams: ToolStreams): Promise<number> {
  const program = toolCommand(PROGRAM, streams)
    .helpCommand(false)
    .description("Sets up a cluster, and changes its nodes, its configuration and its key.")
    .hook("preAction", () => {
      if (process.geteuid?.() !== 0) throw new ToolFailure("Run this command as root.", "CS_ERR_ACCESS");
    });
  for (const [name, define] of Object.entries(SUBCOMMANDS))
    define(program.command(name).option("--json", "print the result as JSON", false), streams);
  program.addHelpText("after", () => program.commands.map((one) => `\n${one.helpInformation()}`).join(""));
  // Options may come before the subcommand's name.
  const at = args.findIndex((arg) => !arg.startsWith("-"));
  try {
    // The parser's own message would repeat the operand, which may be a token.
    if (at >= 0 && !Object.hasOwn(SUBCOMMANDS, args[at]!))
      throw usageFailure(`The first operand must be one of ${Object.keys(SUBCOMMANDS).join(", ")}.`);
    await program.parseAsync(at < 0 ? args : [args[at]!, ...args.toSpliced(at, 1)], { from: "user" });
    return 0;
  } catch (error) {
    if (error instanceof CommanderError)
      return usageExitCode(error, 2, args.includes("--json") ? streams : null);
    const { message, code, exitCode, reason } = asFailure(error);
    streams.stderr(`${PROGRAM}: ${message}\n`);
    if (exitCode === 2) streams.stderr(`Run "${PROGRAM} --help" for the usage.\n`);
    if (args.includes("--json")) streams.stdout(failureJson(code, reason ?? message));
    return exitCode;
  } finally {
    streams.waitFor(null);
  }
}
