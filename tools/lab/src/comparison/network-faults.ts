import { execute } from "../execute.ts";
import type { Lab } from "../lab.ts";
import type { LabFault } from "./lab-case.ts";

/** Ends a fault. */
export type Repair = () => Promise<unknown>;

/** A rule of a host's firewall: the chain, and iptables arguments. */
type Rule = readonly [host: number, ...rule: string[]];

/** Injects the part of a fault that lies in the network. Other faults stay in effect when it is repaired. */
export async function breakNetwork(lab: Lab, links: number, fault: LabFault): Promise<Repair> {
  if (fault.kind === "carrier") {
    const { switchNamespace } = lab.identity;
    const setPort = (state: string) =>
      execute("ip", ["-n", switchNamespace, "link", "set", lab.identity.portName(fault.node), state]);
    await setPort("down");
    return () => setPort("up");
  }
  const rules = rulesOf(lab, links, fault);
  const change = (action: string) =>
    Promise.all(rules.map(([host, ...rule]) => lab.host(host).run(["iptables", "-w", action, ...rule])));
  await change("-A");
  return () => change("-D");
}

function drop(probability: number): string[] {
  return ["-m", "statistic", "--mode", "random", "--probability", String(probability), "-j", "DROP"];
}

function rulesOf(lab: Lab, links: number, fault: LabFault): Rule[] {
  const addresses = (hosts: readonly number[]): string =>
    hosts
      .flatMap((host) =>
        Array.from({ length: Math.max(1, links) }, (_, link) => lab.identity.linkAddress(host, link)),
      )
      .join();
  const cut = (from: readonly number[], to: readonly number[], action = ["-j", "DROP"]): Rule[] =>
    to.map((host) => [host, "INPUT", "-p", "udp", "-s", addresses(from), ...action]);
  switch (fault.kind) {
    case "cut":
      return cut(fault.from, fault.to, drop(fault.loss ?? 1));
    case "reject":
      return [...cut(fault.from, fault.to, ["-j", "REJECT"]), ...cut(fault.to, fault.from)];
    case "crash":
      // A host that is down does not answer "port unreachable".
      return [[fault.node, "INPUT", "-i", "eth0", "-j", "DROP"]];
    case "loss": {
      const address = lab.identity.linkAddress(fault.node, fault.link);
      return lab.numbers.map((host) => [
        host,
        "INPUT",
        "-i",
        "eth0",
        host === fault.node ? "-d" : "-s",
        address,
        ...drop(fault.loss),
      ]);
    }
    default:
      return [];
  }
}
