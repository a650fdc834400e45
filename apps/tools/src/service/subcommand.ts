import type { Command } from "@commander-js/extra-typings";
import { errorLine } from "../tool-failure.ts";
import type { ToolStreams } from "../tool-streams.ts";

export const PROGRAM = "corosync-service";

export const EXIT = { failed: 1, usage: 2, mayBeApplied: 3 } as const;

export interface ServiceStreams extends ToolStreams {
  stdin(): AsyncIterable<Uint8Array>;
  /** Resolves when standard output can take more. Long output must await this, or it would pile up in memory. */
  drained(): Promise<void>;
  /** Returns true if standard input (0), output (1) or error (2) is a terminal. */
  isTerminal(descriptor: 0 | 1 | 2): boolean;
  /** Notes that something may have changed, so that a failure of standard output has the exit code `mayBeApplied`. */
  beginChange(): void;
}

/** The options that all subcommands have. */
export interface CommonOptions {
  readonly json: boolean;
  /** In seconds. 0 means no limit. */
  readonly timeout: number;
  readonly socketDir?: string;
}

export interface Context {
  readonly streams: ServiceStreams;
  /** Valid once the command line has been parsed, that is, in an action. */
  readonly options: CommonOptions;
}

/**
 * Gives a subcommand of corosync-service its operands, options and action. The action throws ToolFailure or CsError,
 * which the program prints.
 */
export type Subcommand = (command: Command, context: Context) => void;

/** Prints a line on standard error that tells the user what is going on. */
export function note({ streams }: Context, text: string): void {
  streams.stderr(errorLine(`${PROGRAM}: ${text}`));
}
