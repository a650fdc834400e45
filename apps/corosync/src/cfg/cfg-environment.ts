import type { CfgEnvironment, ReloadOutcome } from "@corosync/cfg";
import {
  ConfigError,
  type Configuration,
  type ConfigurationReading,
  type LogSettings,
  NodeReload,
  type ReloadReport,
} from "@corosync/config";
import type { Icmap } from "@corosync/icmap";
import { DaemonExit } from "../daemon-exit.ts";
import { EXIT } from "../exit-code.ts";
import type { StopReason } from "../stop-request.ts";
import { nodeAddresses, nodeStatus, ringStatus } from "./link-status.ts";
import { type ChangingNode, NodeChange } from "./node-change.ts";

/** The parts of the daemon that its services reach, besides ring and map. */
export interface DaemonDoors {
  /** The configuration that the daemon was started with. */
  readonly started: Configuration;
  /** Reads the configuration file as it is now. @throws ConfigError */
  readConfiguration(): ConfigurationReading;
  reopenLogFiles(): void;
  /** @throws DaemonExit when a log file cannot be opened; the old settings stay in effect */
  applyLogging(settings: LogSettings): void;
  /** Asks the daemon to stop. */
  stop(reason: StopReason): void;
  /** Aborts when the daemon is asked to stop. */
  readonly stopped: AbortSignal;
}

/** The parts of the daemon that the cfg service needs. */
export interface CfgWorld extends ChangingNode, DaemonDoors {
  readonly map: Icmap;
  /** The local address of the ring. */
  readonly bindAddress: string;
}

/** Creates the environment through which the cfg engine inspects and controls the daemon. */
export function cfgEnvironment(world: CfgWorld): CfgEnvironment {
  const reload = new NodeReload(world.map, world.started, new NodeChange(world, world.started));
  const outcome = ({ ok }: ReloadReport): ReloadOutcome => ({
    error: ok ? null : "CS_ERR_INVALID_PARAM",
    pendingSuite: world.crypto?.pending ?? null,
  });
  return {
    ringStatus: () => ringStatus(world.bindAddress, world.ring(), world.started.nodeId),
    nodeStatus: (nodeId) => nodeStatus(nodeId, world.ring(), world.started.nodeId),
    nodeAddresses: (nodeId) => nodeAddresses(nodeId, reload.running, world.ring()),
    reopenLogFiles: () => world.reopenLogFiles(),
    reload: (done) => readAndReload(world, reload, (report) => done(outcome(report))),
    activateCrypto: () => world.crypto?.activate(),
    cleanUpCrypto: () => world.crypto?.cleanUp(),
    shutDown: () => world.stop({ kind: "asked", text: null }),
    die: () => {
      // Send nothing more on the ring. The reason has already been logged.
      void world.ring().close();
      world.stop(new DaemonExit(EXIT.killed, ""));
    },
  };
}

/** Reads the file synchronously. If it contains host names, the reload continues once they are resolved. */
function readAndReload(world: CfgWorld, reload: NodeReload, done: (report: ReloadReport) => void): void {
  reload.begin();
  let reading: ConfigurationReading;
  try {
    reading = world.readConfiguration();
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    done(reload.unreadable(error.message));
    return;
  }
  const { files, environment } = reading;
  if (!(environment instanceof Promise)) {
    done(reload.reload(files, environment));
    return;
  }
  // This promise never rejects: a name whose lookup fails simply has no address.
  void environment.then((resolved) => done(reload.reload(files, resolved)));
}
