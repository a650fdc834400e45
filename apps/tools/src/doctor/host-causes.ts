import { type Cause, here } from "./cause.ts";
import type { DropRule, Evidence } from "./evidence.ts";
import { isBroken, peerLinks } from "./peer-link.ts";

/** Finds faults on this machine that keep its daemon from working. */
export function causesOnHost(evidence: Evidence): readonly Cause[] {
  const { host, daemon, file, log } = evidence;
  const causes: Cause[] = [];
  const problem = (name: Cause["name"], text: string, seen: readonly string[], line: string) =>
    causes.push({ name, severity: "problem", text, evidence: seen, commands: [here(line)] });

  if (daemon.state === "absent")
    problem(
      "daemon-absent",
      "No Corosync daemon runs on this node.",
      [daemon.reason, ...(log?.lastErrors ?? [])],
      "systemctl start corosync   # its last words: journalctl -u corosync -n 20",
    );
  if (daemon.state === "silent" && daemon.stopped)
    problem(
      "daemon-stopped",
      "Somebody has stopped the daemon's process: it runs, but does nothing.",
      [`Process ${daemon.pid} is in state T.`],
      `kill -CONT ${daemon.pid}`,
    );
  else if (daemon.state === "silent")
    problem(
      "daemon-silent",
      "The daemon runs, but does not answer.",
      [`Process ${daemon.pid ?? "unknown"} has not answered within some seconds.`],
      "journalctl -u corosync -n 50",
    );
  if (host.stateDirectoryFault !== null)
    problem(
      "state-directory",
      `The daemon can not write to its state directory: ${host.stateDirectoryFault}. Without it no ring can be formed.`,
      ["It keeps the number of its last ring there."],
      "df -h /var/lib/corosync; df -i /var/lib/corosync",
    );
  causes.push(...ofAddresses(evidence));
  if (host.clockSynchronised === false)
    causes.push({
      name: "clock",
      severity: "advice",
      text: "This machine's clock is not synchronised. Corosync does not need it, but the logs of its nodes can not be compared.",
      evidence: ["timedatectl says: NTPSynchronized=no"],
      commands: [here("timedatectl set-ntp true")],
    });
  if (daemon.state === "answers" && daemon.pausesMs.length > 0)
    causes.push({
      name: "scheduling",
      severity: "advice",
      text: `This machine is too busy: the daemon could not run for up to ${Math.max(...daemon.pausesMs)} ms.`,
      evidence: [
        `That happened ${daemon.pausesMs.length} times in ten minutes; after ${daemon.tokenMs} ms the others give this node up.`,
      ],
      commands: [here("corosync-cmapctl -m stats -g stats.schedmiss.0.delay; top -b -n 1 | head -20")],
    });
  const { settings } = file;
  if (settings !== null && host.dropRules.length > 0 && peerLinks(evidence).some(isBroken))
    problem(
      "firewall-here",
      `This machine's firewall drops packets of the cluster: UDP port ${[...new Set(host.dropRules.map(({ port }) => port))].join(", ")}.`,
      host.dropRules.map(({ direction, rule }) => `${direction === "in" ? "Incoming" : "Outgoing"}: ${rule}`),
      openingLine(host.dropRules[0]!),
    );
  return causes;
}

function ofAddresses({ host, file }: Evidence): readonly Cause[] {
  const { settings } = file;
  if (settings === null) return [];
  return settings.links.flatMap(({ link, localAddress, members }): Cause[] => {
    if (localAddress === null || members.length < 2) return [];
    // A cluster on one machine may use any loopback address, even one that no interface lists.
    if (members.every(({ address }) => isLoopback(address))) return [];
    const found = host.interfaces.find(({ addresses }) => addresses.includes(localAddress));
    const severity = "problem";
    if (isLoopback(localAddress))
      return [
        {
          name: "loopback-address",
          severity,
          text: `On link ${link} this node has the address ${localAddress}, which no other machine can reach.`,
          evidence: [
            "The name in the nodelist means this address here: see /etc/hosts, where Debian puts 127.0.1.1.",
          ],
          commands: [here(`getent ahosts $(hostname); editor /etc/hosts ${file.path}`)],
        },
      ];
    if (found === undefined)
      return [
        {
          name: "address-missing",
          severity,
          text: `No interface of this machine has the address ${localAddress} that the configuration gives it on link ${link}.`,
          evidence: host.interfaces.map(
            ({ name, addresses }) => `${name}: ${addresses.join(", ") || "no address"}`,
          ),
          commands: [here("ip address")],
        },
      ];
    if (found.up) return [];
    return [
      {
        name: "interface-down",
        severity,
        text: `The interface ${found.name} is down, which has this node's address ${localAddress} on link ${link}.`,
        evidence: [`ip says so of ${found.name}.`],
        commands: [here(`ip link set ${found.name} up`)],
      },
    ];
  });
}

function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1";
}

function openingLine({ direction, port, rule }: DropRule): string {
  if (rule.startsWith("-A ")) return `iptables ${rule.replace("-A", "-D")}`;
  if (rule.startsWith("-P "))
    return `iptables -I ${direction === "in" ? "INPUT" : "OUTPUT"} -p udp --dport ${port} -j ACCEPT`;
  return "firewall-cmd --permanent --add-service=high-availability && firewall-cmd --reload";
}
