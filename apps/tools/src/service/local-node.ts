/** Connects to the daemon or the embedded node on this host, and finds a service there. */
import { type Cluster, connect, type DetailedServiceStatus } from "@corosync/client";
import { defaultSocketDirectory } from "@corosync/ipc/internal";
import { abortable } from "@corosync/support";
import { connectWithRetries } from "../cmapctl/connect-with-retries.ts";
import { attempt, cannotConnect } from "../daemon-call.ts";
import { ToolFailure } from "../tool-failure.ts";
import { type Context, note } from "./subcommand.ts";

/** How often a wait looks at the service's status. Shorter waits are not reported. */
const POLL_MS = 1000;
const CLOSE_MS = 1000;
/** The longest delay of a timer. */
const DELAY_MS_MAX = 2 ** 31 - 1;

export interface LocalNode {
  readonly cluster: Cluster;
  /** Aborts when `--timeout` has passed since the tool began to connect. */
  readonly signal: AbortSignal;
}

export interface LocalService extends LocalNode {
  /** The service's status when the tool connected. */
  readonly status: DetailedServiceStatus;
}

interface NodeOptions {
  /** Whether to connect again after the node has stopped. The node must run at first in either case. */
  readonly reconnect?: boolean;
}

/** Returns a signal that aborts when `--timeout` has passed from now. */
export function timeoutSignal({ options }: Context): AbortSignal {
  const timeoutMs = Math.min(Math.ceil(options.timeout * 1000), DELAY_MS_MAX);
  return timeoutMs === 0 ? new AbortController().signal : AbortSignal.timeout(timeoutMs);
}

/**
 * Calls `use` with a connection to the node, and closes the connection afterwards.
 * @throws ToolFailure if the node cannot be reached, or if `use` rejects with the signal's reason
 */
export async function withNode<Result>(
  context: Context,
  use: (node: LocalNode) => Promise<Result>,
  { reconnect = false }: NodeOptions = {},
): Promise<Result> {
  const { timeout, socketDir: socketDirectory = defaultSocketDirectory() } = context.options;
  const signal = timeoutSignal(context);
  const options = {
    reconnect,
    waitUntilReady: !reconnect,
    signal,
    ...(socketDirectory && { socketDirectory }),
  };
  let cluster: Cluster | undefined;
  try {
    context.streams.waitFor("the node");
    cluster = await attempt(
      () =>
        abortable(
          connectWithRetries(() => connect(options)),
          signal,
        ),
      (error) =>
        socketDirectory
          ? `Cannot connect to a node in ${socketDirectory}: ${error.code}. Check that the node is running with this socket directory, and that this user may enter the directory.`
          : `${cannotConnect(error)} For an embedded node, name its socketDirectory with --socket-dir or COROSYNC_SOCKET_DIR.`,
    );
    return await use({ cluster, signal });
  } catch (error) {
    if (!signal.aborted || error !== signal.reason) throw error;
    throw new ToolFailure(`The node has not answered within ${timeout} s.`, "CS_ERR_TIMEOUT");
  } finally {
    context.streams.waitFor(null);
    // A node that hangs does not confirm the close.
    if (cluster) await abortable(cluster.close(), AbortSignal.timeout(CLOSE_MS)).catch(() => undefined);
  }
}

/**
 * Like `withNode`, for one service of the node.
 * @throws ToolFailure that lists the node's services, if none has this name
 */
export function withService<Result>(
  context: Context,
  name: string,
  use: (service: LocalService) => Promise<Result>,
  options?: NodeOptions,
): Promise<Result> {
  const findAndUse = async (node: LocalNode) => {
    const services = await readServices(node);
    const status = services.find((service) => service.name === name);
    context.streams.waitFor(null);
    if (status !== undefined) return await use({ ...node, status });
    const others =
      services.length === 0
        ? "It runs no service that was made with defineService."
        : `Its services are: ${services.map((service) => service.name).join(", ")}.`;
    throw new ToolFailure(`This node has no service "${name}". ${others}`, "CS_ERR_NOT_EXIST");
  };
  return withNode(context, findAndUse, options);
}

/** Returns the node's services, ordered by name. @throws CsError or ToolFailure */
export async function readServices({ cluster, signal }: LocalNode): Promise<DetailedServiceStatus[]> {
  const services = await cluster.serviceStatus(signal);
  if (services !== null) return services;
  throw new ToolFailure(
    "The running daemon does not report services: it is C Corosync, or an earlier release than this tool. After an upgrade, restart the daemon.",
    "CS_ERR_NOT_SUPPORTED",
  );
}

/** Returns sentences such as "Service jobs is waiting. The node has no quorum.", or null if the service is serving. */
export function unavailability({ name, state, reason }: DetailedServiceStatus): string | null {
  if (reason?.startsWith(`Service ${name} is ${state}`)) return reason;
  return state === "serving" ? null : `Service ${name} is ${state}. ${reason ?? ""}`.trimEnd();
}

/**
 * Waits for the service's answer to a request. If that takes more than a second, says on standard error why the
 * service is not serving, and says so again whenever the reason changes.
 * @throws ToolFailure with the last reason, if `answer` rejects with the reason of the timeout's signal
 */
export async function explainWait<Result>(
  context: Context,
  service: LocalService,
  answer: Promise<Result>,
): Promise<Result> {
  const { name } = service.status;
  let timer: NodeJS.Timeout | null = null;
  let lastText: string | null = null;
  const poll = async () => {
    const signal = AbortSignal.timeout(POLL_MS);
    const text = await readServices({ ...service, signal }).then(
      (services) => {
        const status = services.find((one) => one.name === name);
        return status === undefined ? `The node has not loaded service ${name}.` : unavailability(status);
      },
      () => "The node is not answering.",
    );
    if (timer === null) return;
    timer.refresh();
    if (text === lastText) return;
    lastText = text;
    if (text === null) return;
    note(context, text);
    context.streams.waitFor(`service ${name}`);
  };
  timer = setTimeout(poll, POLL_MS);
  context.streams.waitFor(`service ${name}`);
  try {
    return await answer;
  } catch (error) {
    if (!service.signal.aborted || error !== service.signal.reason) throw error;
    const reason = lastText ?? unavailability(service.status) ?? `Service ${name} has not answered.`;
    throw new ToolFailure(`Timed out after ${context.options.timeout} s. ${reason}`, "CS_ERR_TIMEOUT");
  } finally {
    clearTimeout(timer);
    timer = null;
    context.streams.waitFor(null);
  }
}
