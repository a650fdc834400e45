import { isAbsolute, resolve } from "node:path";
import { chdir } from "node:process";
import { historyFileName } from "@corosync/cmap/internal";
import { libqbWarnings, listedHost } from "@corosync/config/internal";
import { type ClusterNode, StateDirectory } from "@corosync/executive/internal";
import { loadNative, type Native } from "@corosync/native";
import { strerror } from "@corosync/support";
import { KnetTransport } from "@corosync/totem/internal";
import type { RunCommand } from "./command-line.ts";
import { settingWarnings } from "./config-check/start-faults.ts";
import { configure, loadOptions } from "./configure.ts";
import { DaemonExit, EXIT } from "./exit.ts";
import { FlightData } from "./logging/flight-data.ts";
import { LogKeys } from "./logging/log-keys.ts";
import type { LogSystem, SubsystemLog } from "./logging/log-system.ts";
import type { TargetOpener } from "./logging/open-targets.ts";
import type { Starter } from "./process/background.ts";
import type { Crash } from "./process/crash.ts";
import { ExitRecord } from "./process/exit-record.ts";
import { HistoryFile } from "./process/history-file.ts";
import { isCorosyncProcess, lockPidFile, PidFile } from "./process/pid-file.ts";
import { watchSchedule } from "./process/schedule-watch.ts";
import {
  applyScheduling,
  jitlessWarning,
  lockMemory,
  moveToRootCgroup,
  othersMayWait,
} from "./process/scheduling.ts";
import { type ExitReason, handleSignals, handleStopSignals, StopRequest } from "./process/signals.ts";
import { runsInRealtime, setNice } from "./process/startup-priority.ts";
import { systemdReady } from "./process/systemd.ts";
import { openTestControl } from "./process/test-control.ts";
import { unusedFilesNotice } from "./process/unused-files.ts";
import { watchdogWarnings } from "./services/watchdog-device.ts";
import { announceBindAddress } from "./startup/bind-address.ts";
import { ConfigurationFile } from "./startup/configuration-file.ts";
import { fileComparison } from "./startup/file-state.ts";
import { fipsWarning } from "./startup/fips-mode.ts";
import { type NodeSettings, nodeSettings } from "./startup/node-settings.ts";
import { defaultPaths } from "./startup/paths.ts";
import { startNode } from "./startup/start-node.ts";

const KILLED_TEXT = "Node was killed on request, for example by corosync-cfgtool -k";

/** A daemon that runs, from reading its configuration until it has left the ring. */
export class Daemon {
  readonly #command: RunCommand;
  readonly #starter: Starter;
  readonly #logs: LogSystem;
  readonly #targets: TargetOpener;
  readonly #log: SubsystemLog;
  readonly #crash: Crash;
  readonly #stop = new StopRequest();
  #notifySystemd: (() => void) | null = null;

  constructor(command: RunCommand, starter: Starter, logs: LogSystem, targets: TargetOpener, crash: Crash) {
    this.#command = command;
    this.#starter = starter;
    this.#logs = logs;
    this.#targets = targets;
    this.#crash = crash;
    this.#log = logs.subsystem("MAIN");
  }

  /** @throws DaemonExit unless the daemon stops normally */
  async run(restorePriority?: () => void): Promise<void> {
    const { configPath, lockPath } = this.#command;
    handleStopSignals(this.#stop);
    const paths = defaultPaths(process.env);
    // By the time the file is read again, the daemon has changed into its state directory.
    const absolutePath = resolve(configPath ?? paths.config);
    // A name lookup may take a minute, and a stop must not wait for it.
    const stopped = this.#stop.reason.then(() => null);
    const configured = configure(this.#command, this.#targets, this.#log, this.#stop.requested);
    const configuration = await Promise.race([configured, stopped]);
    if (configuration === null) await this.#end(null, await this.#stop.reason);
    else {
      const warn = (text: string) => this.#log("warning", text);
      for (const text of configuration.valueErrors) this.#log("error", text);
      for (const text of settingWarnings(configuration)) warn(text);
      for (const risk of [fipsWarning(), ...(await libqbWarnings(configuration.cmap))])
        if (risk !== null) warn(`${risk.text}. ${risk.reason}`);
      const jitless = jitlessWarning();
      if (jitless !== null) warn(jitless);
      const settings = nodeSettings(configuration, warn);
      const calls = {
        setNice,
        isRealtime: runsInRealtime(),
        othersMayWait: othersMayWait(),
        moveToRootCgroup,
      };
      const realtime = configuration.system.realtimeScheduling && !calls.isRealtime;
      const native = await loadNative((reason) => warn(withoutNativeText(realtime, reason)));
      for (const { text, reason } of watchdogWarnings(configuration.cmap, native)) warn(`${text}. ${reason}`);
      restorePriority?.();
      this.#notifySystemd = systemdReady(process.pid, native !== null, warn);
      applyScheduling(configuration.system, { ...calls, native }, this.#log);
      if (native !== null) lockMemory(native, this.#log);
      const currentStateDirectory = configuration.system.stateDirectory;
      const file = new ConfigurationFile(absolutePath, {
        ...loadOptions(this.#command),
        currentStateDirectory,
      });
      await this.#serveLocked(settings, file, lockPath ?? paths.pidFile, native);
    }
  }

  async #serveLocked(
    settings: NodeSettings,
    file: ConfigurationFile,
    pidPath: string,
    native: Native | null,
  ): Promise<void> {
    enterStateDirectory(settings.file.system.stateDirectory);
    // Purging the package of C Corosync removes the directory under the running daemon.
    const directory = new StateDirectory(settings.file.system.stateDirectory, this.#logs.log);
    const pidFile =
      native === null
        ? PidFile.acquire(pidPath, process.pid, isCorosyncProcess)
        : lockPidFile(pidPath, process.pid, native);
    const unused = unusedFilesNotice(directory, settings.nodeId);
    if (unused !== null) this.#log("notice", unused);
    const warn = (text: string) => this.#log("warning", text);
    const exits = new ExitRecord(directory, listedHost(settings.file.cmap, settings.nodeId), warn);
    const historyPath = resolve(historyFileName(settings.nodeId));
    const history = new HistoryFile(historyPath, exits, warn);
    const recordExit = (exitCode: number, reason: string) => {
      history.close(directory);
      return exits.end(exitCode, reason, { hadRing: history.hasThisRun });
    };
    this.#crash.recordExit = recordExit;
    try {
      await this.#serve(settings, file, exits, history, native, directory);
      const { text, detail } = (await this.#stop.reason) as Exclude<ExitReason, DaemonExit>;
      await recordExit(EXIT.normal, text ?? detail ?? "Node was shut down on request");
    } catch (error) {
      if (error instanceof DaemonExit) await recordExit(error.exitCode, error.message || KILLED_TEXT);
      throw error;
    } finally {
      await directory.idleOrStalled();
      const isInDirectory = !isAbsolute(pidPath) || pidPath.startsWith(`${directory.path}/`);
      if (!(directory.stalled && isInDirectory)) pidFile.release();
    }
  }

  async #serve(
    settings: NodeSettings,
    file: ConfigurationFile,
    exits: ExitRecord,
    history: HistoryFile,
    native: Native | null,
    stateDirectory: StateDirectory,
  ): Promise<void> {
    const stop = this.#stop;
    const flightData = new FlightData(this.#logs, stateDirectory);
    this.#crash.dumpFlightData = () => flightData.dumpNow();
    const logKeys = new LogKeys(settings.map, {
      reconfigure: (next) => this.#targets.reconfigure(next),
      log: this.#log,
    });
    handleSignals({
      reopenLogs: () => this.#targets.reopenFiles(),
      reloadLogging: () => {
        logKeys.readAgain(() => file.readKeys());
        this.#targets.reopenFiles();
      },
      dumpFlightData: () => void flightData.dump(),
      dumpFlightDataNow: () => flightData.dumpNow(),
      crashed: (error) => void this.#crash.end(error),
    });
    const control = openTestControl(() =>
      stop.request({ kind: "requested", text: "The parent process closed the test control channel" }),
    );
    const bindAddress = announceBindAddress(settings.file, this.#logs.subsystem("TOTEM"));

    const compareFiles = fileComparison(file.path, settings.map);
    const node = await startNode(settings, {
      logs: this.#logs,
      native,
      bindAddress,
      stop,
      stateDirectory,
      history,
      readConfiguration: () => file.read(),
      configurationFile: file,
      describeFiles: async (loaded, key) => ({
        file: await compareFiles(loaded, key),
        exits: exits.earlier,
      }),
      applyLogging: (next) => this.#targets.reconfigure(next),
      reopenLogFiles: () => this.#targets.reopenFiles(),
      dumpFlightData: () => flightData.dump(),
    });
    if (node === null) return this.#end(null, await stop.reason);
    control?.control(({ block, links }) => {
      const { transport } = node.ring;
      transport.block(block);
      if (transport instanceof KnetTransport) transport.knet.blockLinks(links);
    });
    void node.executive.ready.then(() => {
      control?.ready();
      this.#starter.ready();
      this.#notifySystemd?.();
    });
    const tokenTimeoutMs = () => settings.map.number("runtime.config.totem.token", "u32")!;
    const schedule = watchSchedule(tokenTimeoutMs, (text, epochMs, delayMs) => {
      this.#log("warning", text);
      node.scheduleMisses.add(epochMs, delayMs);
    });
    // Log a scheduling pause before the ring's messages that it explains.
    this.#logs.beforeEach = schedule.check;

    const reason = await stop.reason;
    this.#logs.beforeEach = null;
    schedule.end();
    await this.#end(node, reason);
  }

  async #end(node: ClusterNode | null, reason: ExitReason): Promise<void> {
    if (reason instanceof DaemonExit) {
      await node?.close();
      throw reason;
    }
    if (reason.text !== null) this.#log("notice", reason.text);
    const notSaved = await node?.leave(this.#stop.hurry);
    if (notSaved) throw new DaemonExit(EXIT.serviceNotSaved, notSaved.message);
  }
}

/** @param realtime whether real-time scheduling is lost as well */
function withoutNativeText(realtime: boolean, reason: string): string {
  const missing = realtime ? "real-time scheduling, locked memory" : "locked memory";
  return `The daemon is running without ${missing}, a priority or ip_dscp for packets, a lock on the pid file, and support for C programs as clients, because the optional package koffi is not usable (${reason})`;
}

function enterStateDirectory(path: string): void {
  try {
    chdir(path);
  } catch (error) {
    const text = `Cannot use the state directory ${path}: ${strerror(error)}`;
    throw new DaemonExit(EXIT.stateDirectory, text, { cause: error });
  }
}
