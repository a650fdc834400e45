import { type Cause, here, there } from "./cause.ts";
import type { DaemonAnswers, Evidence, FileFinding } from "./evidence.ts";

/** The shortest advisable token timeout per node. With less, a busy machine is mistaken for a dead one. */
const TOKEN_MS_A_NODE = 100;

/** Finds faults in corosync.conf, in the key, and in the daemon's running configuration. */
export function causesInFile({ file, daemon }: Evidence): readonly Cause[] {
  const causes: Cause[] = [];
  const runs = daemon.state !== "absent";
  const isC = daemon.state === "answers" && daemon.isC;
  const errors = file.findings.filter(({ severity }) => severity === "error");
  if (errors.length > 0) {
    const what = runs
      ? "The daemon runs, but it will not start again, nor reload: its configuration is wrong."
      : "The daemon can not start: its configuration is wrong.";
    causes.push({
      name: runs ? "file-refused" : "file-error",
      severity: "problem",
      text: `${what} ${sentence(errors[0]!)}`,
      evidence: errors.map(findingText),
      commands: [here(`corosync -t -c ${file.path}`)],
    });
  }
  // The C daemon does use the settings that ours ignores.
  const warnings = file.findings.filter(
    ({ severity, text }) => severity === "warning" && !(isC && text.startsWith("this version does not use")),
  );
  if (warnings.length > 0)
    causes.push({
      name: "file-setting",
      severity: "advice",
      text: `The configuration has a setting that may not do what you intend. ${sentence(warnings[0]!)}`,
      evidence: warnings.map(findingText),
      commands: [here(`editor ${file.path}`)],
    });
  if (file.keyWarning !== null)
    causes.push({
      name: "key-file",
      severity: "advice",
      text: file.keyWarning,
      evidence: ["Whoever reads the key can join the cluster, and read all that its nodes say."],
      commands: [here(`chmod 400 ${/^Authkey (\S+)/.exec(file.keyWarning)?.[1] ?? "/etc/corosync/authkey"}`)],
    });
  if (daemon.state !== "answers") return causes;

  // A key without effect need not be loaded.
  const notLoaded = file.notLoaded.filter((key) => !warnings.some((warning) => warning.key === key));
  if (notLoaded.length > 0)
    causes.push({
      name: "not-loaded",
      severity: "advice",
      text: `${file.path} has changed since the daemon has read it.`,
      evidence: [`Other values, or none, are in force for ${notLoaded.slice(0, 8).join(", ")}.`],
      commands: [here("corosync-cfgtool -R")],
    });
  causes.push(...otherClusterNames(daemon, file.path));
  const versions = Object.entries(daemon.configVersions);
  if (new Set(versions.map(([, version]) => version)).size > 1)
    causes.push({
      name: "files-differ",
      severity: "problem",
      text: "The nodes run with different versions of corosync.conf.",
      evidence: versions.map(([nodeId, version]) => `Node ${nodeId} has config_version ${version}.`),
      commands: [here("corosync-cfgtool -R")],
    });
  const nodeCount = daemon.nodes.length;
  if (daemon.tokenMs > 0 && daemon.tokenMs < TOKEN_MS_A_NODE * nodeCount)
    causes.push({
      name: "token-short",
      severity: "advice",
      text: `The token timeout of ${daemon.tokenMs} ms is short for ${nodeCount} nodes: a busy machine passes for a dead one.`,
      evidence: ["Corosync's own value is 3000 ms for two nodes, and 650 ms more for each further one."],
      commands: [here(`editor ${file.path}   # leave out totem.token, or raise it`)],
    });
  return causes;
}

function otherClusterNames(daemon: DaemonAnswers, path: string): readonly Cause[] {
  const others = Object.entries(daemon.otherClusterNames);
  if (others.length === 0) return [];
  const told = others.map(([nodeId, name]) => `Node ${nodeId} has the cluster name ${JSON.stringify(name)}`);
  const [nodeId, name] = others[0]!;
  const memberCount = daemon.nodes.filter(({ isMember }) => isMember).length;
  const isOutvoted = others.filter(([, other]) => other === name).length > memberCount / 2;
  const lines = [`editor ${path}   # correct totem.cluster_name`, "systemctl restart corosync"];
  return [
    {
      name: "other-cluster-name",
      severity: "problem",
      text: `${told[0]}, and this node has ${JSON.stringify(daemon.clusterName)}: do they belong to the same cluster?`,
      evidence: [
        ...told.map((text) => `${text} and is a member of this ring.`),
        "A different name does not keep a node out, and a reload cannot change the name.",
      ],
      commands: lines.map((line) => (isOutvoted ? here(line) : there(Number(nodeId), line))),
    },
  ];
}

function sentence({ place, text }: FileFinding): string {
  return `${place}: ${text.replace(/\.$/, "")}.`;
}

function findingText({ place, text, reason, suggestion }: FileFinding): string {
  const perhaps = suggestion === null ? "" : ` Perhaps: ${suggestion}`;
  return `${place}: ${text.replace(/\.$/, "")}. ${reason}${perhaps}`;
}
