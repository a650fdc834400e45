/** What `show`, `log`, `backup`, `restore`, `force` and `reset-time` share: their client, and the rules for waiting. */
import { setTimeout } from "node:timers/promises";
import { CsError } from "@corosync/client";
import { AdminClient } from "@corosync/service/internal";
import { ToolFailure } from "../tool-failure.ts";
import { type LocalService, readServices, timeoutSignal, withService } from "./local-node.ts";
import { type Context, note } from "./subcommand.ts";

const RETRY_MS = 100;
/** A wait is explained after this time, and the node is asked this often whether it is still answering. */
const PATIENCE_MS = 1000;
const CLEAR_LINE = "\r\u001b[K";

export interface Administered extends LocalService {
  readonly admin: AdminClient;
  /** Calls `request` until the node is ready for it, for at most `--timeout` unless `isEndless` is true. */
  whenReady<Result>(request: () => Promise<Result>, isEndless?: boolean): Promise<Result>;
  /** Returns a function that shows the progress of a transfer, if standard error is a terminal. */
  progress(action: string): (done: number, total: number) => void;
}

/**
 * Calls `use` with the administrative client of a service. A large state may take longer than `--timeout`, so the work
 * itself is limited only by the node, which must answer a request for its status within each timeout.
 */
export function administer<Result>(
  context: Context,
  name: string,
  use: (service: Administered) => Promise<Result>,
): Promise<Result> {
  return withService(context, name, async (service) => {
    const admin = service.cluster.service({
      ipcName: name,
      createClient: (connector) => new AdminClient(name, connector),
    });
    const ended = new AbortController();
    const administered: Administered = {
      ...service,
      admin,
      whenReady: (request, isEndless = false) => whenReady(context, name, request, isEndless),
      progress: (action) => progressOf(context, action),
    };
    try {
      const result = use(administered);
      await Promise.race([result, watchNode(context, service, ended.signal)]);
      return await result;
    } catch (error) {
      throw error instanceof CsError ? new ToolFailure(explanationOf(error), error.code) : error;
    } finally {
      ended.abort();
    }
  });
}

/** Returns the node's own words for an error of `AdminClient`, if there are any. */
export function explanationOf({ cause, message }: CsError): string {
  return typeof cause === "string" ? cause : message;
}

async function whenReady<Result>(
  context: Context,
  name: string,
  request: () => Promise<Result>,
  isEndless: boolean,
): Promise<Result> {
  const deadline = isEndless ? null : timeoutSignal(context);
  const patience = AbortSignal.timeout(PATIENCE_MS);
  let shown: string | null = null;
  context.streams.waitFor(`service ${name}`);
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof CsError) || error.code !== "CS_ERR_TRY_AGAIN") throw error;
      const reason = explanationOf(error);
      if (deadline?.aborted)
        throw new ToolFailure(`Timed out after ${context.options.timeout} s. ${reason}`, "CS_ERR_TIMEOUT");
      if (patience.aborted && reason !== shown) {
        shown = reason;
        note(context, `Waiting for service ${name}. ${reason}`);
      }
      await setTimeout(RETRY_MS);
    }
  }
}

/** Rejects when the node has not answered for `--timeout`. Never resolves before `ended` aborts. */
async function watchNode(context: Context, service: LocalService, ended: AbortSignal): Promise<void> {
  while (await setTimeout(PATIENCE_MS, true, { signal: ended }).catch(() => false)) {
    const signal = timeoutSignal(context);
    // A lost connection also fails the request that is being watched, with a better message.
    await readServices({ ...service, signal }).catch(() => undefined);
    if (signal.aborted)
      throw new ToolFailure(`The node has not answered for ${context.options.timeout} s.`, "CS_ERR_LIBRARY");
  }
}

function progressOf({ streams }: Context, action: string): (done: number, total: number) => void {
  let shown = "";
  return (done, total) => {
    const amount =
      total === 0
        ? `${Math.floor(done / 1e6)} MB`
        : `${Math.floor((100 * done) / total)} % of ${(total / 1e6).toFixed(1)} MB`;
    const line = done === total ? "" : `${action}: ${amount}`;
    if (!streams.isTerminal(2) || line === shown) return;
    shown = line;
    streams.stderr(Buffer.from(CLEAR_LINE + line));
  };
}

export function isoTime(ms: number): string {
  return new Date(ms).toJSON();
}
