import type {
  DetailedServiceStatus,
  MessageHandler,
  RequestHandler,
  ServiceEngine,
  ServiceHost,
  SyncCallbacks,
} from "@corosync/engine";
import { FORCE_PREFIX } from "@corosync/engine/internal";
import { NODE_PREFIX } from "@corosync/icmap/internal";
import type { ServerConnection } from "@corosync/ipc";
import { invariantViolated } from "@corosync/support";
import type { ServiceOutline } from "../definition/definition.ts";
import type { Runner } from "../process/runner.ts";
import { ADMIN_REQUEST } from "../protocol/admin-requests.ts";
import { MESSAGE } from "../protocol/messages.ts";
import { REQUEST, REQUEST_FORMATS, SERVICE_FORMATS } from "../protocol/requests.ts";
import type { Sizes } from "../protocol/sizes.ts";
import { rulesOf } from "../rules/rules-of.ts";
import type { ServiceRules } from "../rules/service-rules.ts";
import { ServiceMember } from "./service-member.ts";

/** The number of characters that a subsystem name has in the log. */
const SUBSYSTEM_CHARACTERS = 6;

/**
 * Adapts a service created with `defineService` to the `ServiceEngine` interface of the executive. The engine reaches
 * the service author's code and state only through the runner.
 */
export class DefinedEngine implements ServiceEngine {
  readonly id: number;
  readonly name: string;
  readonly ipcName: string;
  readonly description: string;
  readonly subsystem: string;
  readonly unloadPriority = 0;
  readonly needsGrowingRingSequence: boolean;
  readonly needsStorage: boolean;
  readonly isDurable = true;
  readonly formats = SERVICE_FORMATS;
  readonly requestFormats = REQUEST_FORMATS;
  readonly requests: readonly RequestHandler[] = [...Object.values(REQUEST), ADMIN_REQUEST].map((id) => ({
    flowControl: id === REQUEST.command,
    handle: (connection, request) => this.#member.requests.handle(connection, id, request),
  }));
  readonly messages: readonly MessageHandler[] = Object.values(MESSAGE).map(
    (fn) => (nodeId, message) => this.#member.channel.receive(nodeId, fn, message),
  );
  readonly sync: SyncCallbacks = {
    init: (start) => this.#member.channel.ringFormed(start),
    process: () => this.#member.sendIntroduction(),
    activate: () => undefined,
    abort: () => undefined,
  };
  readonly #rules: ServiceRules;
  #started: ServiceMember | null = null;
  #stopWatching: readonly (() => void)[] = [];

  constructor(
    readonly outline: ServiceOutline,
    readonly runner: Runner,
    private readonly sizes?: Sizes,
  ) {
    this.id = outline.id;
    this.name = outline.name;
    this.ipcName = outline.name;
    this.description = `${outline.name}, version ${outline.version}`;
    this.subsystem = outline.name.slice(0, SUBSYSTEM_CHARACTERS).toUpperCase();
    this.#rules = rulesOf(outline);
    this.needsGrowingRingSequence = this.#rules.needsGrowingRingSequence;
    this.needsStorage = this.#rules.needsStorage;
  }

  get #member(): ServiceMember {
    return this.#started ?? invariantViolated(`the service ${this.name} is used before its start`);
  }

  start(host: ServiceHost): void {
    const member = new ServiceMember(this.outline, this.#rules, this.runner, host, this.sizes);
    const forceKey = FORCE_PREFIX + this.name;
    let cancelCheck = (): void => undefined;
    // A reload changes the nodelist one key at a time, so read the complete list in a later turn of the event loop.
    const nodelistChanged = () => {
      cancelCheck();
      cancelCheck = host.setTimer(0, () => member.conditionsChanged());
    };
    const force = () => {
      if (host.map.string(forceKey) === "yes") member.rounds.force();
      host.map.delete(forceKey);
    };
    this.#started = member;
    this.#stopWatching = [
      host.quorum.subscribe(() => member.conditionsChanged()),
      host.map.track(NODE_PREFIX, { add: true, modify: true, delete: true, prefix: true }, nodelistChanged),
      host.map.track(forceKey, { add: true, modify: true }, () => host.setTimer(0, force)),
    ];
  }

  prepareStop(): Promise<void> {
    return this.#member.leave();
  }

  stop(): void {
    for (const stop of this.#stopWatching) stop();
    this.#member.stop();
    this.runner.stop();
  }

  status(): DetailedServiceStatus {
    return this.#member.status();
  }

  configurationChanged(): void {
    this.#member.ringEnded();
  }

  synchronized(): void {
    this.#member.channel.synchronized();
  }

  messageUnreadable(nodeId: number, reason: string): void {
    this.#member.channel.view.noteOtherFormat(nodeId, reason);
  }

  datagram(nodeId: number, bytes: Uint8Array): void {
    this.#member.receiveDatagram(nodeId, bytes);
  }

  connectionClosed(connection: ServerConnection): void {
    this.#member.requests.connectionClosed(connection);
  }
}
