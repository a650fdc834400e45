import { DEVICE_RESTART } from "@corosync/config/internal";
import { shellPath } from "@corosync/support";
import { advice, type Cause, editFile, here, onNode, problem } from "./cause.ts";
import type { Evidence, FileEvidence, FileFinding, NodeReport } from "./evidence.ts";
import { isAloneOnLoopback } from "./network-causes.ts";
import { isReadable } from "./packet-causes.ts";
import { reportsOf } from "./peer-link.ts";
import { distinct, nodeName, nodeNames } from "./wording.ts";

const OWN_PACKETS =
  "The packets that the daemon sends cannot be decrypted or authenticated with the key, cipher and hash on disk";

/** The keys that only a restart loads, and on which all nodes of a ring must agree. */
const NEEDS_FULL_RESTART = /^totem\.(transport|interface\.\d+\.(mcastport|mcastaddr|broadcast))$/;
/** The keys that turn encryption on or off, for which udp and udpu need a restart of all nodes. */
const ENCRYPTION = /^totem\.(secauth|crypto_cipher|crypto_hash)$/;
/** The keys in which nodes may differ, so that they can restart one after the other. */
const OF_ONE_NODE = /^(system\.|resources\.|service|totem\.(block_unlisted_ips|ip_dscp|cluster_uuid))/;

/** Finds faults in the nodes' files and keys, and differences between those and what the daemons run with. */
export function causesInFiles(evidence: Evidence): readonly Cause[] {
  const { file } = evidence;
  return [
    ...(file === null || file.isRemoved ? [] : causesInOwnFile(file, evidence)),
    ...blockedKeyChange(evidence),
    ...notLoaded(evidence),
    ...conflict(evidence),
  ];
}

/** Whether a finding is that the state directory cannot be entered, which is a fault of the machine and not of the file. */
export function isAboutStateDirectory({ text }: FileFinding): boolean {
  return text.startsWith("Cannot use the state directory");
}

/** Whether a finding is that no node of the list is this machine. */
export function isAboutLocalNode({ text }: Pick<FileFinding, "text">): boolean {
  return text.startsWith("This host is not in the nodelist");
}

/** Whether a finding is that no node of the list is this machine, while the daemon runs with an address that is gone. */
function followsFromLostAddress(finding: FileFinding, { settings, host }: Evidence): boolean {
  const address = settings?.links[0]?.localAddress ?? null;
  return (
    isAboutLocalNode(finding) &&
    address !== null &&
    !host.interfaces.some(({ addresses }) => addresses.includes(address))
  );
}

function causesInOwnFile(file: FileEvidence, evidence: Evidence): readonly Cause[] {
  const causes: Cause[] = [];
  const { daemon } = evidence;
  const runs = daemon.state !== "absent";
  const isC = daemon.state === "answers" && daemon.isC;
  const errors = file.findings.filter(
    (one) =>
      one.severity === "error" && !isAboutStateDirectory(one) && !followsFromLostAddress(one, evidence),
  );
  if (errors.length > 0) {
    const what = runs
      ? "The daemon is running, but cannot reload or restart because its configuration is invalid."
      : "The daemon cannot start because its configuration is invalid.";
    const [text, seen] = [`${what} ${sentence(errors[0]!)}`, errors.map(findingText)];
    causes.push(
      problem(
        runs ? "file-refused" : "file-error",
        text,
        seen,
        here(`corosync -t -c ${shellPath(file.path)}`),
      ),
    );
  }
  // The C daemon does use the settings that ours ignores.
  const warnings = file.findings.filter(
    ({ severity, text }) => severity === "warning" && !(isC && text.startsWith("this version does not use")),
  );
  if (warnings.length > 0) {
    const text = `The configuration has a setting that may not do what you intend. ${sentence(warnings[0]!)}`;
    causes.push(
      advice("file-setting", text, warnings.map(findingText), ...editFile(evidence, "review the setting")),
    );
  }
  if (file.qnetd && file.qnetd.inUse !== file.qnetd.written) {
    const text = `corosync-qdevice is using the qnetd server at ${file.qnetd.inUse}, but corosync.conf names ${file.qnetd.written}. If the nodes use different qnetd servers, two parts of the cluster can be quorate at once.`;
    causes.push(
      problem("qnetd-mismatch", text, [`Once the daemons have loaded corosync.conf, ${DEVICE_RESTART}.`]),
    );
  }
  const unfenced = file.findings.filter(({ text }) => text.endsWith("is safe only with fencing"));
  if (unfenced.length > 0)
    causes.push(
      advice("needs-fencing", sentence(unfenced[0]!), unfenced.map(findingText), here("man 5 votequorum")),
    );
  const noUuid = file.findings.find(({ text }) => text.endsWith("totem.cluster_uuid is not set"));
  if (noUuid !== undefined && !isC) causes.push(advice("no-cluster-uuid", sentence(noUuid), [noUuid.reason]));
  if (file.keyWarning !== null) {
    const path = shellPath(file.keyFile ?? file.path);
    const chmod = `chmod ${file.keyFile === undefined ? 600 : 400} ${path}`;
    const command = file.keyWarning.endsWith("belong to root.") ? `chown root ${path} && ${chmod}` : chmod;
    const risk = "Anyone who can read the key can join the cluster and decrypt its traffic.";
    causes.push(advice("key-file", file.keyWarning, [risk], here(command)));
  }
  return causes;
}

/** Nodes with different new keys wait for each other. The smallest group that is waited for is named. */
function blockedKeyChange(evidence: Evidence): readonly Cause[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  const waiting = reportsOf(daemon).flatMap(({ nodeId, blockedCrypto }) =>
    blockedCrypto ? { nodeId, ...blockedCrypto } : [],
  );
  const [first] = waiting.toSorted((a, b) => a.nodeIds.length - b.nodeIds.length);
  if (first === undefined) return [];
  const effect = first.inUse.startsWith("none/")
    ? "is not encrypted"
    : `still uses ${first.inUse} with the old key`;
  return [
    problem(
      "key-change-blocked",
      `The cluster's traffic ${effect}: the new key, cipher or hash has not been loaded by ${nodeNames(evidence, first.nodeIds)}.`,
      waiting.map(
        ({ nodeId, nodeIds }) =>
          `The change of key, cipher or hash on ${nodeName(evidence, nodeId)} is waiting for ${nodeNames(evidence, nodeIds)}.`,
      ),
      ...first.nodeIds.map((nodeId) =>
        onNode(
          evidence,
          nodeId,
          "corosync -t; sha256sum /etc/corosync/authkey   # must be the same on all nodes",
        ),
      ),
      here("corosync-cfgtool -R   # once all nodes have the same key, cipher and hash"),
    ),
  ];
}

/** Compares each node's files with what it runs with. */
function notLoaded(evidence: Evidence): readonly Cause[] {
  const { daemon, file } = evidence;
  if (daemon.state !== "answers") return [];
  const causes: Cause[] = [];
  for (const { nodeId, file: compared, blockedCrypto } of reportsOf(daemon)) {
    const isLocal = nodeId === daemon.nodeId;
    const own = isLocal ? file : null;
    const path = own?.path ?? compared?.path;
    const where = `${path} on ${nodeName(evidence, nodeId)}`;
    const isRefused = own?.findings.some(({ severity }) => severity === "error") === true;
    if (compared?.error && !isRefused)
      causes.push(
        problem(
          "file-refused",
          `The daemon will not start with ${where}: ${compared.error.replace(/\.$/, "")}.`,
          ["The daemon is still running with the settings that it loaded earlier."],
          onNode(evidence, nodeId, `corosync -t --explain -c ${shellPath(`${path}`)}`),
        ),
      );
    const changed = [...new Set([...(own?.notLoaded ?? []), ...(compared?.notLoaded ?? [])])].filter(
      (key) => !(blockedCrypto && key.startsWith("totem.crypto_")),
    );
    if (changed.length > 0 && !isRefused && !compared?.error)
      causes.push(unloadedKeys(evidence, nodeId, `${path}`, changed, compared ?? own ?? {}));
    const keyError =
      compared?.keyError ?? (isLocal && daemon.isC && isReadable(evidence) === false ? OWN_PACKETS : null);
    if (keyError !== null && !isRefused && !blockedCrypto)
      causes.push(
        problem(
          "key-not-loaded",
          `The authkey on the disk of ${nodeName(evidence, nodeId)} differs from the key that its daemon is using. After a restart, that daemon will not be able to communicate with nodes that still use the current key.`,
          [`${keyError}.`],
          onNode(evidence, nodeId, "sha256sum /etc/corosync/authkey   # must be the same on all nodes"),
        ),
      );
  }
  return causes;
}

/** Advises a reload only if the node's plan for one says that it would load some of the changed keys. */
function unloadedKeys(
  evidence: Evidence,
  nodeId: number,
  path: string,
  changed: readonly string[],
  { restartKeys, refusal }: Partial<FileEvidence> | NonNullable<NodeReport["file"]>,
): Cause {
  const waits = (key: string) => restartKeys?.some((one) => key === one || key.startsWith(`${one}.`));
  const splitting = changed.filter((key) => {
    // The port of a link that is added or removed does not wait. Without a plan, it is assumed to.
    if (NEEDS_FULL_RESTART.test(key)) return waits(key) ?? true;
    const mayNameGroup = key === "totem.cluster_name" && evidence.settings?.transport === "udp";
    return waits(key) && (ENCRYPTION.test(key) || mayNameGroup);
  });
  // Administrators often turn on debugging for a while.
  const isHarmless =
    splitting.length === 0 && changed.every((key) => waits(key) || key.startsWith("logging."));
  const run = (line: string) => [onNode(evidence, nodeId, line)];
  const edit = (change: string) => editFile(evidence, change, nodeId, path);
  const commands = () => {
    // This node has no peers that its restart could disturb.
    if (isAloneOnLoopback(evidence) && changed.some((key) => key.startsWith("nodelist.")))
      return run("systemctl restart corosync   # a reload cannot move this node from its loopback address");
    if (refusal) return refusal.remedy ? edit(refusal.remedy) : [];
    if (splitting.length > 0) return edit(`restore ${splitting.join(", ")}`);
    if (changed.every((key) => waits(key) && OF_ONE_NODE.test(key)))
      return run("systemctl restart corosync   # when this node may leave the cluster; one node at a time");
    if (changed.every(waits))
      return edit(
        "make the file the same on all nodes; during maintenance, stop all nodes before you start any",
      );
    return run("corosync-cfgtool -R   # once the file is correct on all nodes");
  };
  const why = changed.every(waits)
    ? "the change takes effect when the daemon is next started"
    : "either the file was changed and not reloaded, or a value was changed at run time";
  const named = distinct([...splitting, ...changed]).slice(0, 8);
  return (isHarmless ? advice : problem)(
    "not-loaded",
    `The daemon's running configuration differs from ${path} on ${nodeName(evidence, nodeId)}: ${why}.`,
    [
      `These configuration keys differ: ${named.join(", ")}.`,
      ...(refusal ? [`A reload would be refused. ${refusal.error}`] : []),
      ...splitting.map(
        (key) =>
          `A reload does not change ${key}, and a node that restarts with the new value cannot reach the nodes that still use the old value. Restore the old value, or stop all nodes before you start any.`,
      ),
    ],
    ...commands(),
  );
}

/** Files that corosync-cluster has never written may differ, for example in comments or in the settings of a host. */
function conflict(evidence: Evidence): readonly Cause[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  const files = reportsOf(daemon).flatMap(({ nodeId, file }) =>
    file?.origin ? { nodeId, ...file.origin } : [],
  );
  const digests = distinct(files.map(({ digest }) => digest));
  if (digests.length < 2 || !files.some(({ isCommitted }) => isCommitted)) return [];
  const lines = digests.map((digest) => {
    const having = files.filter((one) => one.digest === digest);
    const provenance = having.some(({ isCommitted }) => isCommitted)
      ? "by corosync-cluster"
      : "outside a corosync-cluster rollout";
    const nodeIds = having.map(({ nodeId }) => nodeId);
    return `The corosync.conf of ${nodeNames(evidence, nodeIds)} was written ${provenance}. The file's SHA-256 begins with ${digest}.`;
  });
  const text =
    "The nodes have different corosync.conf files. A daemon does not replace a file that was written outside a corosync-cluster rollout, so you must choose which file to keep.";
  return [problem("file-conflict", text, lines)];
}

function sentence({ location, text }: FileFinding): string {
  return `${location}: ${text.replace(/\.$/, "")}.`;
}

function findingText({ location, text, reason, suggestion }: FileFinding): string {
  const hint = suggestion === null ? "" : ` Suggestion: ${suggestion}`;
  return `${location}: ${text.replace(/\.$/, "")}. ${reason}${hint}`;
}
