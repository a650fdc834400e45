import { createCfgEngine } from "@corosync/cfg";
import { createCmapEngine } from "@corosync/cmap";
import { ClientStatistics, ScheduleMisses, StatisticsMap } from "@corosync/cmap/internal";
import type { Configuration } from "@corosync/config";
import { type CpgServiceEngine, createCpgEngine } from "@corosync/cpg";
import type { ServiceEngine } from "@corosync/engine";
import type { Icmap } from "@corosync/icmap";
import { createPloadEngine } from "@corosync/pload";
import { createQuorumEngine } from "@corosync/quorum";
import { startYkd } from "@corosync/quorum/internal";
import { createMonEngine, createWdEngine, type WdEnvironment } from "@corosync/resources";
import { invariantViolated } from "@corosync/support";
import { SYSTEM_DEFAULTS } from "@corosync/support/defaults";
import type { Member, TotemConfig } from "@corosync/totem";
import type { TotemDriver } from "@corosync/totem/internal";
import { describeQuarantine } from "@corosync/virtual-synchrony/internal";
import { createVotequorumEngine } from "@corosync/votequorum";
import type { VotequorumServiceEngine } from "@corosync/votequorum/internal";
import { createExecutive, type Executive } from "../executive.ts";
import { updateMemberAddresses } from "../map-keys.ts";
import { ServiceLoadError } from "../service-load-error.ts";
import { cfgEnvironment } from "./cfg-environment.ts";
import { createRollout } from "./create-rollout.ts";
import { HistoryRecorder } from "./history-recorder.ts";
import { serviceEnvironment, stopServices } from "./host-services.ts";
import { isKnet } from "./knet-control.ts";
import { KnetStatistics } from "./knet-statistics.ts";
import { interfacesText } from "./link-status.ts";
import { MemberNames } from "./member-names.ts";
import type { NodeConfiguration } from "./node-configuration.ts";
import type { HostObserver, NodePlatform } from "./platform.ts";
import { showQuarantines } from "./quarantine-statistics.ts";
import { Reloader } from "./reload.ts";
import { RingCrypto } from "./ring-crypto.ts";
import { addReplayStatistics, addRingStatistics } from "./ring-statistics.ts";
import { followTotemKeys } from "./runtime-keys.ts";
import { serveSurveys } from "./serve-surveys.ts";
import { DUMP_FLIGHT_DATA, watchTriggers } from "./trigger-keys.ts";

/** A running node: its ring and, on it, the services. `createNode` returns it. */
export interface ClusterNode {
  readonly ring: TotemDriver;
  readonly executive: Executive;
  readonly cpg: CpgServiceEngine;
  /** The votequorum service, which runs if `quorum.provider` names it. */
  readonly votequorum: VotequorumServiceEngine;
  /** The ring's current settings, which reloads and writes to `totem.*` change. */
  readonly ringConfig: TotemConfig;
  /** The corosync.conf that the node started with or last reloaded, or null if it has none. */
  readonly file: Configuration | null;
  /** The statistics `stats.schedmiss.*`, to which the owner adds the pauses of its process. */
  readonly scheduleMisses: ScheduleMisses;
  /**
   * Replaces the ring's member list, as `ring.setMemberList` does, and looks up the host names in it. A name that is
   * already listed keeps the address that it has.
   */
  setMemberList(members: readonly Member[]): Promise<void>;
  /**
   * Unloads the services and leaves the ring. It waits up to 20 s for services that save their states and 2 s for its
   * last messages, or until `signal` aborts. Resolves with null, or with the error if a state was not saved.
   */
  leave(signal?: AbortSignal): Promise<Error | null>;
  /** Stops without notifying the other nodes, as if the process had died. */
  close(): Promise<void>;
}

/**
 * Assembles and starts a node: ring, executive, all of Corosync's services, statistics, reload and key change (steps 15
 * and 16 of spec config 3.1). The daemon, embedded nodes and the simulator differ only in their platform. Resolves when
 * the node has started to discover other nodes; `executive.ready` resolves when it is in a ring.
 *
 * @throws CipherSuiteError, ServiceLoadError, or the error of one of the platform's functions. Whatever had been opened
 *   is closed again.
 */
export async function createNode(
  configuration: NodeConfiguration,
  platform: NodePlatform,
): Promise<ClusterNode> {
  const node = new RunningNode(configuration, platform);
  try {
    await node.start();
    return node;
  } catch (error) {
    if (error instanceof ServiceLoadError) {
      const text = `Cannot start the service ${error.service}: ${error.message}`;
      platform.log("SERV", "error", text);
    }
    await node.close();
    throw error;
  }
}

/**
 * The parts of a node get the node itself, through narrow interfaces, before it is complete. They may keep its readonly
 * fields, but must read the others each time that they need them.
 */
class RunningNode implements ClusterNode {
  /**
   * The ring's options depend on the services, which in turn use the ring and the executive. So these two are null until
   * `start` has created them, and may stay so if it fails. `createNode` returns only a node that has both.
   */
  #ring: TotemDriver | null = null;
  #executive: Executive | null = null;
  ringConfig: TotemConfig;
  readonly map: Icmap;
  readonly crypto: RingCrypto | null = null;
  readonly cpg: CpgServiceEngine;
  readonly votequorum: VotequorumServiceEngine;
  readonly #statistics = new StatisticsMap();
  readonly history: HistoryRecorder;
  host: HostObserver | null = null;
  /** The result of the latest dump that was requested through the map. */
  #flightDataWritten: Promise<boolean> | null = null;
  readonly scheduleMisses = new ScheduleMisses(this.#statistics);
  readonly #configuration: NodeConfiguration;
  readonly #platform: NodePlatform;
  readonly reloader: Reloader | null;
  #names: MemberNames | null = null;
  #stopSurveys: () => void = () => undefined;

  constructor(configuration: NodeConfiguration, platform: NodePlatform) {
    const { map, totem, crypto, file, behaviour } = configuration;
    this.#configuration = configuration;
    this.#platform = platform;
    this.map = map;
    this.ringConfig = totem;
    this.history = new HistoryRecorder(configuration.nodeId, this, this.#statistics, platform);
    if (crypto !== undefined) {
      const log = (text: string) => platform.log("TOTEM", "info", text);
      const library = file?.system.cryptoLibrary ?? SYSTEM_DEFAULTS.crypto_library;
      if (library !== SYSTEM_DEFAULTS.crypto_library) log(`crypto library: ${library}`);
      try {
        this.crypto = new RingCrypto(crypto, { ...platform.crypto, format: crypto.format, library }, log);
      } finally {
        crypto.key?.wipe();
      }
    }
    this.reloader = file && platform.reload ? new Reloader(this, file, platform.reload, platform.log) : null;
    this.cpg = createCpgEngine({
      removeBuffer: (path, client) => platform.removeZeroCopyFile?.(path, client),
      ...(behaviour && { behaviour: behaviour.cpg }),
    });
    this.votequorum = createVotequorumEngine({
      expectedVotesStore: platform.expectedVotes,
      isQuorate: platform.isQuorate,
      hasNewLibrary: platform.hasNewVotequorumLibrary,
      onQuorumExpired: (reason) => this.history.quorumExpired(reason),
      // The request may come while the ring is entering GATHER, so the ring gets it in a later turn.
      onOwnRingNeeded: () => platform.loop.schedule(() => this.ring.totem.requestOwnRing()),
      pauseRecoveryMs: () => this.ring.totem.pauseRecoveryMs,
      ...(behaviour && { behaviour: behaviour.votequorum }),
    });
  }

  get ring(): TotemDriver {
    return this.#ring ?? invariantViolated("the ring is used before it is open");
  }

  get executive(): Executive {
    return this.#executive ?? invariantViolated("the executive is used before it is created");
  }

  get file(): Configuration | null {
    return this.reloader?.running ?? this.#configuration.file ?? null;
  }

  async start(): Promise<void> {
    const platform = this.#platform;
    const { nodeId, members, discoverMembers = false, behaviour } = this.#configuration;
    const watchdog = createWdEngine(platform.watchdog ?? this.#withoutWatchdog());
    const builtIn = this.#builtInServices(watchdog);
    const added = (await platform.services?.(builtIn)) ?? [];
    // An added service that failed after the watchdog had been opened would reset the host at every boot.
    const services =
      added.length === 0 ? builtIn : [...builtIn.filter((each) => each !== watchdog), ...added, watchdog];
    this.#ring = await platform.openRing(
      {
        nodeId,
        members,
        discoverMembers,
        config: this.ringConfig,
        ...(behaviour && { behaviour: behaviour.totem }),
        ringIds: platform.ringIds(services.some((service) => service.needsGrowingRingSequence)),
        log: (level, text) => platform.log("TOTEM", level, text),
        onFatal: (error) => platform.stop(error),
        onUnlisted: (address) => this.#names?.heardUnlisted(address),
        onUndecryptable: (address) => this.history.undecryptable(address),
        onPortClosed: (id) => this.history.portClosed(id),
        wouldBeQuorate: (nodeIds) => this.votequorum.wouldBeQuorate(nodeIds),
        onStalled: () => {
          this.history.diskStalled();
          this.executive.ringStalled();
        },
        onQuarantine: (event) => {
          this.history.addQuarantine(event);
          showQuarantines(this.#statistics, this);
          if (event.event === "began") platform.warn?.(describeQuarantine(event));
        },
      },
      this.crypto?.envelope ?? null,
    );
    this.#names = new MemberNames(nodeId, this.ring, platform, (moved) =>
      updateMemberAddresses(this.map, moved, interfacesText(moved, this.ring)),
    );
    this.#addRingStatistics();
    this.#executive = this.#createExecutive(services);
    const { quorum } = this.executive;
    quorum.subscribe(() => this.history.quorumChanged(quorum.quorate));
    await this.executive.serve(platform.listen);
    this.#watchKeys();
    this.host = platform.observeHost?.(this.history) ?? null;
    this.#stopSurveys = serveSurveys(nodeId, this, this.#statistics, platform);
    this.ring.start();
    this.#names.start();
  }

  setMemberList(members: readonly Member[]): Promise<void> {
    const names = this.#names ?? invariantViolated("the member list is set before the node has started");
    return names.setMemberList(members);
  }

  async leave(signal?: AbortSignal): Promise<Error | null> {
    const notSaved = await stopServices(this.executive, this.#platform, signal);
    this.#stopWatching();
    await this.ring.leave();
    this.crypto?.envelope.wipe();
    return notSaved;
  }

  async close(): Promise<void> {
    this.#stopWatching();
    // The ring stops first, so that it sends none of the farewells of the services.
    await Promise.all([this.#ring?.close(), this.#executive?.close(AbortSignal.abort())]);
    this.crypto?.envelope.wipe();
  }

  #stopWatching(): void {
    this.#names?.close();
    this.#stopSurveys();
    this.history.close();
    this.host?.close();
  }

  /** Changes the ring's settings in a later turn, because a delivery must finish with the values it started with. */
  reconfigureRing(config: TotemConfig): void {
    this.#platform.loop.schedule(() => {
      this.ringConfig = { ...this.ringConfig, ...config };
      this.ring.totem.reconfigure(this.ringConfig);
      this.ring.transport.setBlockUnlistedIps?.(this.ringConfig.blockUnlistedIps);
      this.ring.transport.setDowncheckMs?.(this.ringConfig.downcheckMs);
    });
  }

  /** Corosync's services, in the order in which C starts them. The quorum service starts the configured provider. */
  #builtInServices(watchdog: ServiceEngine): readonly ServiceEngine[] {
    const platform = this.#platform;
    const { nodeId } = this.#configuration;
    const cfg = createCfgEngine(cfgEnvironment(nodeId, this, platform));
    const rollout = createRollout(nodeId, this, platform, cfg);
    return [
      createCmapEngine({
        statistics: this.#statistics,
        ...(rollout && { deferExit: (exitIfOutdated) => rollout.deferExit(exitIfOutdated) }),
        outdated: (detail) => platform.stop("shutdown", detail),
        history: this.history,
        // C's corosync-blackbox reads the file as soon as its write is answered.
        pendingAction: (key) => (key === DUMP_FLIGHT_DATA ? this.#flightDataWritten : null),
      }),
      cfg,
      this.cpg,
      createPloadEngine({ endHard: () => platform.stop("loadTest") }),
      createMonEngine(platform.machine),
      watchdog,
      createQuorumEngine({
        providers: {
          corosync_votequorum: () => this.votequorum,
          corosync_ykd: (host) => {
            startYkd(host, {
              ring: this.ring.totem.groups,
              queue: () => this.executive.serviceQueue,
              log: (level, text) => platform.log("YKD", level, text),
            });
            return null;
          },
        },
      }),
      ...(rollout === null ? [] : [rollout]),
    ];
  }

  #withoutWatchdog(): WdEnvironment {
    return {
      openWatchdog: () => "missing",
      endMachine: (how) => {
        this.#platform.log(
          "WD",
          "error",
          `This node cannot trigger a ${how} of the machine, so the node is stopping instead`,
        );
        this.die();
      },
      monotonicNs: () => this.#platform.machine.monotonicNs(),
    };
  }

  die(detail?: string): void {
    // A killed node must not send anything more, not even before the platform has stopped it.
    void this.ring.close();
    this.#platform.stop("killed", detail);
  }

  #createExecutive(services: readonly ServiceEngine[]): Executive {
    const { access, observeGroups, processName } = this.#platform;
    const { groups } = this.ring.totem;
    const { channel } = this.ring;
    const clients = new ClientStatistics(this.#statistics, processName);
    return createExecutive({
      totem: observeGroups?.(groups) ?? groups,
      services,
      map: this.map,
      interfaces: (nodeId) => interfacesText(nodeId, this.ring),
      clients: {
        opened: ({ id }, connection) => clients.opened(id, connection),
        closed: (_service, connection) => clients.closed(connection),
      },
      datagrams: {
        send: (nodeId, bytes) => channel.sendToPeer(nodeId, "service", bytes),
        onReceive: (handler) => channel.on("service", handler),
      },
      warn: (text) => this.#platform.warn?.(text),
      ...serviceEnvironment(this.#platform),
      ...(access && { access }),
    });
  }

  #addRingStatistics(): void {
    const { totem, transport } = this.ring;
    addRingStatistics(this.#statistics, {
      counters: () => totem.counters,
      groupCounters: () => totem.groupCounters,
      clear: () => totem.clearCounters(),
    });
    if (transport.replays !== undefined) addReplayStatistics(this.#statistics, transport.replays);
    if (!isKnet(transport)) return;
    const links = new KnetStatistics(this.#statistics, transport.knet.core, this.#configuration.nodeId);
    transport.changed = () => links.update();
  }

  #watchKeys(): void {
    const platform = this.#platform;
    platform.stateDirectory?.publishIn(this.map);
    watchTriggers(this.map, {
      dumpFlightData: () => {
        this.#flightDataWritten = platform.dumpFlightData?.() ?? null;
      },
      forceGather: () => this.ring.totem.forceGather(),
      log: (level, text) => platform.log("MAIN", level, text),
    });
    const { reloader } = this;
    followTotemKeys(this.map, {
      memberCount: this.#configuration.members.length,
      knet: isKnet(this.ring.transport),
      transport: this.ring.transport,
      reconfigure: (config) => this.reconfigureRing(config),
      applyMtu: reloader && (() => reloader.applyMtu()),
      log: (level, text) => platform.log("TOTEM", level, text),
    });
  }
}
