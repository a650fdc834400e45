import { DEFAULT_PATHS } from "@corosync/support/defaults";

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * The paths of files that the configuration does not name. The three `COROSYNC_*` variables come from the 2.x series,
 * and systemd sets `STATE_DIRECTORY` (spec config 10.2). An empty variable counts as unset.
 */
export interface DefaultPaths {
  readonly config: string;
  readonly authkey: string;
  readonly stateDirectory: string;
  readonly pidFile: string;
}

export function defaultPaths(environment: Environment): DefaultPaths {
  const value = (name: string) => environment[name] || undefined;
  return {
    config: value("COROSYNC_MAIN_CONFIG_FILE") ?? DEFAULT_PATHS.configFile,
    authkey: value("COROSYNC_TOTEM_AUTHKEY_FILE") ?? DEFAULT_PATHS.keyFile,
    stateDirectory: value("STATE_DIRECTORY") ?? value("COROSYNC_RUN_DIR") ?? DEFAULT_PATHS.stateDirectory,
    pidFile: DEFAULT_PATHS.pidFile,
  };
}
