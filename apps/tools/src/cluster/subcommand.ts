import type { Command } from "@commander-js/extra-typings";
import { escapeControls } from "@corosync/support";
import { ToolFailure } from "../tool-failure.ts";
import type { ToolStreams } from "../tool-streams.ts";

/** A command line with the option that every subcommand has. */
export type JsonCommand = Command<[], { json: boolean }>;

/** Gives a subcommand of corosync-cluster its operands, options and action. The action throws ToolFailure. */
export type Subcommand = (command: JsonCommand, streams: ToolStreams) => void;

/** Returns the failure for an invalid command line, whose exit code is 2. */
export function usageFailure(message: string): ToolFailure {
  return new ToolFailure(escapeControls(message), "CS_ERR_INVALID_PARAM", 2);
}
