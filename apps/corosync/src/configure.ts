import { type ConfigError, type Configuration, type LoadConfigOptions, loadConfig } from "@corosync/config";
import type { RunCommand } from "./command-line.ts";
import { DaemonExit, EXIT } from "./exit.ts";
import type { SubsystemLog } from "./logging/log-system.ts";
import { onlyToStderr, type TargetOpener } from "./logging/open-targets.ts";
import { testHostName } from "./process/test-control.ts";
import { defaultPaths } from "./startup/paths.ts";
import { waitForNetwork } from "./startup/wait-for-network.ts";
import { FEATURES, VERSION_TEXT } from "./version.ts";

/**
 * Loads the configuration and sets up the log.
 * @param stopRequested aborts when the daemon is told to stop
 * @returns null if the daemon is told to stop while it waits for its network
 * @throws DaemonExit for an error in the configuration
 */
export async function configure(
  command: RunCommand,
  targets: TargetOpener,
  log: SubsystemLog,
  stopRequested: AbortSignal = new AbortController().signal,
): Promise<Configuration | null> {
  const { testOnly } = command;
  const load = async () => {
    const loaded = await evaluate(command);
    const { logging, error } = loaded;
    // The daemon is closing its log already.
    stopRequested.throwIfAborted();
    // Without log settings there is no log: the error goes to stderr as it is.
    if (logging === null) throw configurationExit(error);
    targets.reconfigure(testOnly ? onlyToStderr(logging) : logging);
    return loaded;
  };
  const warn = (text: string) => log("warning", text);
  const first = await load();
  if (!testOnly) {
    log("notice", `Corosync Cluster Engine ${VERSION_TEXT} starting up`);
    log("info", `Features: ${FEATURES}`);
    log("notice", `Running on Node.js ${process.versions.node} with OpenSSL ${process.versions.openssl}`);
  }
  const loaded = testOnly ? first : await waitForNetwork(first, load, warn, stopRequested);
  if (loaded === null) return null;
  for (const warning of loaded.warnings) warn(warning);
  if (loaded.configuration === null) throw configurationExit(loaded.error);
  return loaded.configuration;
}

/** The configuration of this machine, or the first error in it and what is needed to report it. */
async function evaluate(command: RunCommand) {
  const evaluation = await loadConfig(
    command.configPath ?? defaultPaths(process.env).config,
    loadOptions(command),
  );
  if (evaluation.error !== null) return evaluation;
  const { logging, warnings } = evaluation.configuration;
  return { ...evaluation, logging, warnings };
}

/** The options with which the daemon reads its configuration, at its start and at each reload. */
export function loadOptions({ testOnly }: RunCommand): LoadConfigOptions {
  const paths = defaultPaths(process.env);
  const hostName = testHostName();
  return {
    ...(hostName && { hostName }),
    testOnly,
    // The test answers as C does, so that it still finds a mistyped name.
    allowUnresolved: !testOnly,
    defaultKeyFile: paths.authkey,
    defaultStateDirectory: paths.stateDirectory,
  };
}

function configurationExit(error: ConfigError | null): DaemonExit {
  return new DaemonExit(error?.exitCode ?? EXIT.configuration, error?.message ?? "no configuration", {
    cause: error,
  });
}
