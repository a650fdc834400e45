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
      "No Corosync daemon is running on this node.",
      [daemon.reason, ...(log?.lastErrors ?? [])],
      "systemctl start corosync   # to see why it stopped: journalctl -u corosync -n 20",
    );
  if (daemon.state === "silent" && daemon.stopped)
    problem(
      "daemon-stopped",
      "The daemon's process is suspended.",
      [`Process ${daemon.pid} is in state T.`],
      `kill -CONT ${daemon.pid}`,
    );
  else if (daemon.state === "silent")
    problem(
      "daemon-silent",
      "The daemon is running, but does not respond.",
      [`Process ${daemon.pid ?? "unknown"} did not respond before the timeout.`],
      "journalctl -u corosync -n 50",
    );
  if (host.stateDirectoryFault !== null)
    problem(
      "state-directory",
      `The daemon cannot write to its state directory: ${host.stateDirectoryFault}. It cannot form a ring until this is fixed.`,
      ["The daemon stores its ring sequence number there."],
      "df -h /var/lib/corosync; df -i /var/lib/corosync",
    );
  causes.push(...addressCauses(evidence));
  if (host.clockSynchronised === false)
    causes.push({
      name: "clock",
      severity: "advice",
      text: "This machine's clock is not synchronised. Corosync still works, but the timestamps in the nodes' logs cannot be compared.",
      evidence: ["timedatectl reports NTPSynchronized=no"],
      commands: [here("timedatectl set-ntp true")],
    });
  if (daemon.state === "answers" && daemon.pausesMs.length > 0)
    causes.push({
      name: "scheduling",
      severity: "advice",
      text: `This machine is overloaded: the daemon was not scheduled for up to ${Math.max(...daemon.pausesMs)} ms.`,
      evidence: [
        `Pauses in the last ten minutes: ${daemon.pausesMs.length}. The token timeout is ${daemon.tokenMs} ms.`,
      ],
      commands: [here("corosync-cmapctl -m stats -g stats.schedmiss.0.delay; top -b -n 1 | head -20")],
    });
  const { settings } = file;
  if (settings !== null && host.dropRules.length > 0 && peerLinks(evidence).some(isBroken))
    problem(
      "local-firewall",
      `This machine's firewall drops cluster packets on UDP port ${[...new Set(host.dropRules.map(({ port }) => port))].join(", ")}.`,
      host.dropRules.map(({ direction, rule }) => `${direction === "in" ? "Incoming" : "Outgoing"}: ${rule}`),
      allowCommand(host.dropRules[0]!),
    );
  return causes;
}

function addressCauses({ host, file }: Evidence): readonly Cause[] {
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
            "The name in the nodelist resolves to this address. Check /etc/hosts: Debian maps the host name to 127.0.1.1.",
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
        text: `Interface ${found.name} is down. It has this node's address on link ${link}, ${localAddress}.`,
        evidence: [`"ip address" shows that ${found.name} is disabled or has no carrier.`],
        commands: [here(`ip link set ${found.name} up`)],
      },
    ];
  });
}

function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1";
}

function allowCommand({ direction, port, rule }: DropRule): string {
  if (rule.startsWith("-A ")) return `iptables ${rule.replace("-A", "-D")}`;
  if (rule.startsWith("-P "))
    return `iptables -I ${direction === "in" ? "INPUT" : "OUTPUT"} -p udp --dport ${port} -j ACCEPT`;
  return "firewall-cmd --permanent --add-service=high-availability && firewall-cmd --reload";
}
