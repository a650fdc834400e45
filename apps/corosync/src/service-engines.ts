import { createCfgEngine } from "@corosync/cfg";
import { createCmapEngine, type StatisticsMap } from "@corosync/cmap";
import { createCpgEngine } from "@corosync/cpg";
import { createPloadEngine } from "@corosync/pload";
import { createQuorumEngine, startYkd } from "@corosync/quorum";
import { createMonEngine, createWdEngine } from "@corosync/resources";
import type { ServiceEngine } from "@corosync/service";
import type { TotemDriver } from "@corosync/totem";
import { createVotequorumEngine } from "@corosync/votequorum";
import { cfgEnvironment, type DaemonDoors } from "./cfg/cfg-environment.ts";
import type { RingCrypto } from "./cfg/ring-crypto.ts";
import { DaemonExit } from "./daemon-exit.ts";
import { EXIT } from "./exit-code.ts";
import { ExpectedVotesFile } from "./expected-votes-file.ts";
import type { LogSystem } from "./logging/log-system.ts";
import type { NodeSettings } from "./node-settings.ts";
import { machineLoad } from "./services/machine-load.ts";
import { watchdogEnvironment } from "./services/watchdog-device.ts";
import { removeZeroCopyFile } from "./services/zero-copy-file.ts";

/** The parts of the daemon that some services need in addition to their service host. */
export interface EngineWorld {
  readonly settings: NodeSettings;
  readonly logs: LogSystem;
  /** Returns the ring, which is not available before the services are started. */
  ring(): TotemDriver;
  /** Null for a ring without encryption. */
  readonly crypto: RingCrypto | null;
  /** The local address of the ring. */
  readonly bindAddress: string;
  readonly statistics: StatisticsMap;
  readonly doors: DaemonDoors;
}

/** The services of the daemon, in the order in which they are started (spec config 3.1, step 16). */
export function serviceEngines(world: EngineWorld): readonly ServiceEngine[] {
  const { settings, logs, statistics, crypto, bindAddress, doors } = world;
  const ring = () => world.ring();
  return [
    createCmapEngine({
      statistics,
      outdated: () => doors.stop({ kind: "asked", text: null }),
      time: () => new Date().toISOString(),
    }),
    createCfgEngine(cfgEnvironment({ ...doors, map: settings.map, logs, ring, crypto, bindAddress })),
    createCpgEngine({ removeBuffer: removeZeroCopyFile }),
    createPloadEngine({ endHard: () => doors.stop(new DaemonExit(EXIT.loadTest, "The load test is over")) }),
    createMonEngine(machineLoad),
    createWdEngine(watchdogEnvironment()),
    quorumEngine(world),
  ];
}

/** Creates the quorum service, which starts the configured provider. It is loaded last, as in C. */
function quorumEngine(world: EngineWorld): ServiceEngine {
  const { settings, logs } = world;
  const log = logs.subsystem("VOTEQ");
  const expectedVotesStore = new ExpectedVotesFile(settings.stateDirectory, (text) => log("warning", text));
  return createQuorumEngine({
    providers: {
      corosync_votequorum: () => createVotequorumEngine({ expectedVotesStore }),
      corosync_ykd: (host) => {
        startYkd(host, { ring: world.ring().totem.groups, log: logs.subsystem("YKD") });
        return null;
      },
    },
  });
}
