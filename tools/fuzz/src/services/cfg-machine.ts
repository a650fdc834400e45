import type { CfgEnvironment } from "@corosync/cfg";

const LINK = { enabled: true, connected: true, dynamicallyConnected: false, mtuBytes: 1500 };
const ONWIRE = { minimum: 0, maximum: 0, current: 0 };
const RELOAD_MS = 100;

/** How reloads behave. */
export interface CfgMachineOptions {
  /** Whether a reload takes time, as if it waited for name resolution. */
  readonly slowReload: boolean;
  /** Whether a reload leaves a new key to be activated. */
  readonly newKey: boolean;
}

/** A fake machine with one link and nodes 1 to 3, which ignores requests to shut down. */
export function cfgMachine(
  { slowReload, newKey }: CfgMachineOptions,
  later: (ms: number, work: () => void) => void,
): CfgEnvironment {
  const outcome = { error: null, pendingSuite: newKey ? 7 : null };
  return {
    ringStatus: () => [{ name: "0 192.0.2.1", status: "OK" }],
    nodeStatus: (nodeId) => {
      if (nodeId > 3) return "CS_ERR_FAILED_OPERATION";
      const links = [{ ...LINK, source: "192.0.2.1", destination: "" }];
      return { nodeId, reachable: true, remote: false, external: false, onwire: ONWIRE, links };
    },
    nodeAddresses: (nodeId) =>
      nodeId > 3 ? null : { family: "ipv4", addresses: [Uint8Array.of(192, 0, 2, nodeId)] },
    reopenLogFiles: () => undefined,
    reload: (done) => {
      if (slowReload) later(RELOAD_MS, () => done(outcome));
      else done(outcome);
    },
    cryptoBlocked: () => undefined,
    activateCrypto: () => undefined,
    cleanUpCrypto: () => undefined,
    shutDown: () => undefined,
    die: () => undefined,
  };
}
