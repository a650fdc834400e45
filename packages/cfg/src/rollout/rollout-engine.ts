import { ByteSpan } from "@corosync/codec";
import {
  messageHandler,
  Outbox,
  type RequestResult,
  requestHandler,
  requestHeader,
  responseHeader,
  type ServerConnection,
  type ServiceEngine,
  type ServiceHost,
  type SyncCallbacks,
  sendResponse,
} from "@corosync/engine";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import { CatchUp } from "./catch-up.ts";
import type { RolloutEnvironment } from "./environment.ts";
import {
  boundedOutcome,
  decodeJson,
  encodeJson,
  FILE_BYTES_MAX,
  type MemberStatus,
  PROPOSAL,
  REQUEST_ID,
  RING_MESSAGE,
  type RingMessage,
  ROLLOUT_FORMATS,
  type RolloutState,
  sizeFault,
} from "./messages.ts";
import { Rollout } from "./rollout.ts";

/** The most messages that wait for the ring. If one is dropped, the change that needs it is rolled back. */
const OUTBOX_MAX = 64;
const RELOADING = "config.totemconfig_reload_in_progress";

/** The rollout service, with the input that does not come through the executive. */
export interface RolloutServiceEngine extends ServiceEngine {
  /**
   * Call it during a synchronization in which the node finds its `config_version` to be old. `exitIfOutdated` is
   * called once it is clear that no member will provide the newer file, and after 30 s in any case.
   */
  deferExit(exitIfOutdated: () => void): void;
}

/** Creates the service that changes corosync.conf on all nodes. C nodes ignore its messages. */
export function createRolloutEngine(environment: RolloutEnvironment): RolloutServiceEngine {
  return new RolloutEngine(environment);
}

class RolloutEngine implements RolloutServiceEngine {
  readonly id = 17;
  readonly name = "corosync_rollout";
  readonly description = "corosync configuration rollout service";
  readonly subsystem = "CFG";
  readonly ipcName = "rollout";
  readonly unloadPriority = 1;
  readonly formats = ROLLOUT_FORMATS;
  readonly requests = [
    requestHandler(false, (connection) => this.#admit(connection) ?? this.#state()),
    requestHandler(true, (connection, bytes) => this.#admit(connection) ?? this.#propose(connection, bytes)),
  ];
  readonly messages = [messageHandler(this, (nodeId, bytes) => this.#delivered(nodeId, bytes))];
  readonly sync: SyncCallbacks = {
    init: ({ members, ringId }) => {
      this.#forming = { members, sequence: ringId.sequence, statuses: new Map() };
    },
    process: () => {
      const running = this.#environment.store.running.stamp;
      const status: RingMessage = { type: "status", running, change: this.#rollout.changeId };
      return this.host.multicast(0, new ByteSpan(encodeJson(requestHeader.size, status)));
    },
    activate: () => undefined,
    abort: () => undefined,
  };
  host!: ServiceHost;
  #outbox!: Outbox;
  #rollout!: Rollout;
  #catchUp!: CatchUp;
  #forming = { members: [] as readonly number[], sequence: 0, statuses: new Map<number, MemberStatus>() };
  /** The clients that wait for an outcome. */
  readonly #waiting = new Set<ServerConnection>();
  #isRunning = false;
  readonly #environment: RolloutEnvironment;

  constructor(environment: RolloutEnvironment) {
    this.#environment = environment;
  }

  start(host: ServiceHost): void {
    const environment = this.#environment;
    this.host = host;
    this.#isRunning = true;
    this.#outbox = new Outbox(host);
    const multicast = (message: RingMessage) => {
      if (this.#isRunning && this.#outbox.length < OUTBOX_MAX)
        this.#outbox.post(0, () => encodeJson(requestHeader.size, message));
    };
    this.#catchUp = new CatchUp(host, environment, () => this.#rollout.changeId !== null);
    this.#rollout = new Rollout(host, environment, multicast, this.#catchUp);
    host.map.track(RELOADING, { add: true, modify: true }, () => this.#catchUp.reloading());
  }

  stop(): void {
    this.#isRunning = false;
    this.#catchUp.stop();
  }

  configurationChanged(change: ConfigurationChange): void {
    this.#rollout.configurationChanged(change);
  }

  synchronized(): void {
    const { members, sequence, statuses } = this.#forming;
    this.#rollout.synchronized(sequence, statuses);
    this.#catchUp.synchronized(members, statuses);
    this.#outbox.flush();
  }

  deferExit(exitIfOutdated: () => void): void {
    this.#catchUp.deferExit(exitIfOutdated);
  }

  #delivered(nodeId: number, bytes: Uint8Array): void {
    const message = decodeJson(requestHeader.size, bytes, RING_MESSAGE);
    if (!this.#isRunning) return;
    if (message.type !== "status") this.#rollout.delivered(nodeId, message);
    else if (this.#forming.members.includes(nodeId)) this.#forming.statuses.set(nodeId, message);
  }

  #admit(connection: ServerConnection): RequestResult | null {
    if (this.#waiting.has(connection)) return "later";
    return this.host.isAdministrator(connection.credentials) ? null : "CS_ERR_ACCESS";
  }

  #state(): RequestResult {
    const { path, running } = this.#environment.store;
    if (running.text.length > FILE_BYTES_MAX || sizeFault(running) !== null) return "CS_ERR_TOO_BIG";
    const { view } = this.#rollout;
    let highest = BigInt(running.stamp.version);
    for (const id of view.members) {
      const version = this.host.map.u64(`runtime.members.${id}.config_version`) ?? 0n;
      if (version > highest) highest = version;
    }
    const state: RolloutState = { path, ...running, ...view, highestVersion: String(highest) };
    return encodeJson(responseHeader.size, state);
  }

  #propose(connection: ServerConnection, bytes: Uint8Array): RequestResult {
    const proposal = decodeJson(requestHeader.size, bytes, PROPOSAL);
    if (sizeFault(proposal) !== null) return "CS_ERR_TOO_BIG";
    this.#waiting.add(connection);
    this.#rollout.propose(proposal, (outcome) => {
      this.#waiting.delete(connection);
      sendResponse(connection, REQUEST_ID.propose, encodeJson(responseHeader.size, boundedOutcome(outcome)));
    });
    return "pending";
  }
}
