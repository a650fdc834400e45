import type { MessageHandler, RequestHandler, ServiceEngine, ServiceHost } from "@corosync/engine";
import type { ServerConnection } from "@corosync/ipc";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import type { QuorumNotification } from "../protocol/events.ts";
import { QUORUM_SERVICE_ID, QUORUM_TYPE } from "../protocol/messages.ts";
import { ClientRequests } from "./client-requests.ts";
import { QuorumClients } from "./quorum-clients.ts";
import { SyncView } from "./sync-view.ts";

/**
 * A function that starts a quorum provider, which is the component that decides whether this node is quorate.
 *
 * If the provider is a service of its own, the function returns the provider's engine, and the quorum service loads it.
 * Otherwise the function starts the provider on `host`, the host of the quorum service, and returns null.
 *
 * @throws if the provider cannot start. The error's message gives the reason.
 */
export type QuorumProvider = (host: ServiceHost) => ServiceEngine | null;

/** Options of `createQuorumEngine`. */
export interface QuorumEngineOptions {
  /**
   * The available quorum providers, by the name with which the key `quorum.provider` selects them. Defaults to none.
   */
  readonly providers?: Readonly<Record<string, QuorumProvider>>;
}

/**
 * The engine of the quorum service. `trackerCount` is the number of clients that are tracking quorum, which lets a
 * simulation check for leaks.
 */
export interface QuorumServiceEngine extends ServiceEngine {
  readonly trackerCount: number;
}

/**
 * Creates the engine of the quorum service, which tells clients whether this node is quorate, and which nodes are
 * members.
 */
export function createQuorumEngine(options: QuorumEngineOptions = {}): QuorumServiceEngine {
  return new QuorumEngine(options.providers ?? {});
}

class QuorumEngine implements QuorumServiceEngine {
  readonly id = QUORUM_SERVICE_ID;
  readonly name = "corosync_quorum";
  readonly description = "quorum state (quorum)";
  readonly subsystem = "QUORUM";
  readonly ipcName = "quorum";
  readonly unloadPriority = 1;
  requests: readonly RequestHandler[] = [];
  readonly messages: readonly MessageHandler[] = [];
  sync: SyncView | null = null;
  readonly #providers: Readonly<Record<string, QuorumProvider>>;
  readonly #clients = new QuorumClients();
  /** Whether this node was quorate in the provider's last report. */
  #quorate = false;
  #unsubscribe: () => void = () => undefined;

  constructor(providers: Readonly<Record<string, QuorumProvider>>) {
    this.#providers = providers;
  }

  get trackerCount(): number {
    return this.#clients.trackerCount;
  }

  start(host: ServiceHost): void {
    const log = (title: string, nodeIds: readonly number[]) => {
      for (const line of viewLogLines(title, nodeIds)) host.log("notice", line);
    };
    const view = new SyncView(
      ({ members, joined, left }) => {
        log("Sync members", members);
        if (joined.length > 0) log("Sync joined", joined);
        if (left.length > 0) log("Sync left", left);
      },
      (change) => this.#clients.notifyNodeList(change),
    );
    this.sync = view;
    const state = {
      get type() {
        return host.quorum.hasProvider ? QUORUM_TYPE.set : QUORUM_TYPE.free;
      },
      get quorum() {
        return notification(host);
      },
      get nodeList() {
        return view.change;
      },
    };
    const logError = (subject: string, text: string) => host.logRarely("error", subject, text);
    this.requests = new ClientRequests(this.#clients, state, logError).handlers();
    // A provider may report as soon as it is loaded.
    this.#unsubscribe = host.quorum.subscribe(() => {
      this.#logChange(host);
      log("Members", host.quorum.view);
      this.#clients.notifyQuorum(notification(host));
    });
    this.#loadProvider(host);
  }

  stop(): void {
    this.#unsubscribe();
  }

  configurationChanged({ kind, reason }: ConfigurationChange): void {
    if (kind === "regular" && reason !== undefined) this.sync?.explain(reason);
  }

  connectionOpened(connection: ServerConnection): void {
    this.#clients.opened(connection);
  }

  connectionClosed(connection: ServerConnection): void {
    this.#clients.closed(connection);
  }

  /** @throws if the configured provider does not exist or fails to start */
  #loadProvider(host: ServiceHost): void {
    const name = host.map.string("quorum.provider");
    if (name === undefined) return;
    host.log("notice", `Using quorum provider ${name}`);
    try {
      const provider = Object.hasOwn(this.#providers, name) ? this.#providers[name] : undefined;
      if (provider === undefined) throw new Error(`There is no quorum provider "${name}"`);
      const service = provider(host);
      if (service !== null) host.load(service);
    } catch (error) {
      host.log("crit", `Cannot start the quorum provider ${name}.`);
      throw error;
    }
  }

  #logChange(host: ServiceHost): void {
    const { quorate } = host.quorum;
    if (quorate && !this.#quorate)
      host.log("notice", "This node is within the primary component and will provide service.");
    if (!quorate && this.#quorate)
      host.log("notice", "This node is within the non-primary component and will NOT provide any services.");
    this.#quorate = quorate;
  }
}

function notification({ quorum }: ServiceHost): QuorumNotification {
  return { quorate: quorum.quorate, ringId: quorum.ringId, view: quorum.view };
}

/** A line holds its ids in a buffer of this many bytes, the final NUL included (spec services-quorum-cmap-cfg 2.1). */
const BUFFER_BYTES = 64;

/** Formats a list of nodes for the log, as in `Members[3]: 1 2 3`. A long list continues on further lines. */
function viewLogLines(title: string, nodeIds: readonly number[]): string[] {
  const lines: string[] = [];
  let text = "";
  for (const nodeId of nodeIds) {
    const item = ` ${nodeId}`;
    if (text.length + item.length >= BUFFER_BYTES) {
      lines.push(`${title}[${nodeIds.length}]:${text}\\`);
      text = "";
    }
    text += item;
  }
  lines.push(`${title}[${nodeIds.length}]:${text}`);
  return lines;
}
