import { policyNumber, policyOfNumber, type RecoveryPolicy } from "../recovery-policy.ts";

/** Which instance a process is, and how it reaches its supervisor. */
export interface InstanceInfo {
  readonly instanceId: number;
  /** File descriptor of the channel to the supervisor. */
  readonly fd: number;
  readonly policy: RecoveryPolicy;
  readonly intervalMs: number;
  readonly onDemand: boolean;
}

type Variables = Record<string, string | undefined>;

const INSTANCE = "COROSYNC_SAM_INSTANCE";
const FD = "COROSYNC_SAM_FD";
const POLICY = "COROSYNC_SAM_POLICY";
const INTERVAL = "COROSYNC_SAM_INTERVAL";
const ON_DEMAND = "COROSYNC_SAM_ON_DEMAND";
const NAMES = [INSTANCE, FD, POLICY, INTERVAL, ON_DEMAND] as const;

/** The variable that gives a plain program the file descriptor to which it reports its health. */
export const PIPE_FD_VARIABLE = "COROSYNC_SAM_PIPE_FD";

/** The variables of an instance's environment. */
export function instanceVariables(instance: InstanceInfo): Record<string, string> {
  return {
    [INSTANCE]: String(instance.instanceId),
    [FD]: String(instance.fd),
    [POLICY]: String(policyNumber(instance.policy)),
    [INTERVAL]: String(instance.intervalMs),
    [ON_DEMAND]: instance.onDemand ? "1" : "0",
  };
}

/** Removes the variables, so that the children of an instance do not take themselves for instances. */
export function removeInstanceVariables(environment: Variables): void {
  for (const name of NAMES) delete environment[name];
}

/** @returns null if the variables are missing or invalid */
export function readInstanceVariables(environment: Variables): InstanceInfo | null {
  const instanceId = wholeNumber(environment[INSTANCE]);
  const fd = wholeNumber(environment[FD]);
  const policyCode = wholeNumber(environment[POLICY]);
  const intervalMs = wholeNumber(environment[INTERVAL]);
  const onDemand = wholeNumber(environment[ON_DEMAND]);
  if (instanceId === undefined || fd === undefined || policyCode === undefined) return null;
  if (intervalMs === undefined || onDemand === undefined) return null;
  const policy = policyOfNumber(policyCode);
  return policy === null ? null : { instanceId, fd, policy, intervalMs, onDemand: onDemand === 1 };
}

function wholeNumber(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}
