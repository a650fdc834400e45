import { escapeControls } from "../escape-controls.ts";

/**
 * Calls `process.emitWarning`, which prints to standard error. The text may quote a user or a peer, so its control
 * characters are escaped.
 * @param type the warning's name, such as "ClusterWarning"
 */
export function emitWarning(text: string, type?: string): void {
  process.emitWarning(escapeControls(text), type);
}
