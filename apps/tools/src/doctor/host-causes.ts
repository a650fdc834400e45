import { shellPath } from "@corosync/support";
import { describeExit } from "@corosync/virtual-synchrony/internal";
import { type Cause, copyFromOtherNode, here, problem } from "./cause.ts";
import type { DaemonEvidence, DirectoryFault, Evidence } from "./evidence.ts";
import { isAboutStateDirectory } from "./file-causes.ts";
import { duration } from "./wording.ts";

/** Finds faults on this machine that keep its daemon from working. */
export function causesOnHost(evidence: Evidence): readonly Cause[] {
  const { daemon } = evidence;
  const causes = [...diskCauses(evidence)];
  if (daemon.state === "absent") causes.push(whyAbsent(daemon, evidence));
  if (daemon.state === "silent") causes.push(whySilent(daemon));
  return causes;
}

function whyAbsent(
  { reason, exits }: Extract<DaemonEvidence, { state: "absent" }>,
  { file, log }: Evidence,
): Cause {
  if (file === null)
    return problem(
      "daemon-absent",
      "No node is responding on the sockets in the directory that COROSYNC_SOCKET_DIR names.",
      [reason],
    );
  if (file.isRemoved)
    return problem(
      "node-removed",
      "This node was removed from the cluster, so its daemon has stopped and will not start.",
      [`corosync-cluster wrote ${file.path}, which no longer lists this host.`],
      here("systemctl disable corosync   # if this host will not rejoin the cluster"),
    );
  const exit = exits.at(-1);
  const when = typeof exit?.agoMs === "number" ? ` ${duration(exit.agoMs)} ago` : "";
  const errors = log?.lastErrors ?? [];
  const [, newest, own] =
    /Received config version \((\d+)\).*\((\d+)\)/.exec([exit?.reason, ...errors].join()) ?? [];
  if (file.configVersion > 0 && file.configVersion < Number(newest))
    return problem(
      "outdated-file",
      `The daemon exited because ${file.path} is out of date: it has config_version ${file.configVersion}, and the cluster has ${newest}. If the daemon is started with this file, it will exit again.`,
      [`The daemon had config_version ${own} when it tried to join the other nodes${when}.`],
      here(`${copyFromOtherNode("", [file.path], file.path)} && systemctl start corosync`),
    );
  const refusal = /parse error in config: (.*?)\.?$/m.exec(errors.join("\n"))?.[1];
  const how =
    exit === undefined
      ? refusal === undefined
        ? ""
        : ` At its last start, the daemon rejected its configuration: ${refusal}.`
      : exit.code === null
        ? ` The previous daemon ${describeExit(exit)}.`
        : ` The previous daemon exited${when} with status ${exit.code}: ${exit.reason.replace(/\.$/, "")}.`;
  return problem(
    "daemon-absent",
    `No Corosync daemon is running on this node.${how}`,
    [...errors, ...(exit === undefined ? [reason] : [])],
    here("journalctl -u corosync -n 20"),
    here("systemctl start corosync"),
  );
}

function whySilent({ pid, stopped }: Extract<DaemonEvidence, { state: "silent" }>): Cause {
  if (stopped)
    return problem(
      "daemon-stopped",
      "The daemon's process is suspended.",
      [`Process ${pid} is stopped by a signal or a debugger.`],
      here(`kill -CONT ${pid}`),
    );
  return problem(
    "daemon-silent",
    "This node is running, but is not responding. The cause is unknown.",
    [`Process ${pid ?? "unknown"} did not respond before the timeout.`],
    here("journalctl -u corosync -n 50"),
  );
}

function diskCauses({ host, file }: Evidence): readonly Cause[] {
  const refused = file?.findings.find(isAboutStateDirectory);
  if (refused === undefined) return writeFaults(host.directoryFaults);
  const text = `The daemon cannot use its state directory. ${refused.text.replace(/\.$/, "")}.`;
  return [
    problem("state-directory", text, [refused.reason]),
    ...writeFaults(host.directoryFaults.filter(({ use }) => use !== "state")),
  ];
}

function writeFaults(faults: readonly DirectoryFault[]): readonly Cause[] {
  return faults.map(({ use, path, fault }) => {
    const word = shellPath(path);
    const command = here(`df -h ${word}; df -i ${word}; findmnt -T ${word}`);
    if (use === "state")
      return problem(
        "state-directory",
        `The daemon cannot write to its state directory ${path}: ${fault}.`,
        [
          "The daemon stores the sequence number of each new ring in its state directory, and cannot continue if that write fails.",
        ],
        command,
      );
    const effect =
      use === "log"
        ? "The daemon cannot write its log."
        : "C programs such as Pacemaker cannot connect to the daemon.";
    return problem("disk-full", `${path} cannot be written to: ${fault}. ${effect}`, [], command);
  });
}
