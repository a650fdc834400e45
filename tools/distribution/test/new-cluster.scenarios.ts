import { rmSync } from "node:fs";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { install } from "./apt.ts";
import { buildDistribution } from "./build-distribution.ts";
import { MachineCopy } from "./machine-copy.ts";

const NAMES = ["alpha", "beta", "gamma", "delta"];
const CIB = "/var/lib/pacemaker/cib/cib.xml";
const RESOURCE = '<primitive id="dummy" class="ocf" provider="pacemaker" type="Dummy"/>';
const PREFERENCE = '<rsc_location id="on-alpha" rsc="dummy" node="alpha" score="100"/>';

/** Runs the line that `init` or `join` has printed, and returns what that prints. */
function runPrintedLine(machine: MachineCopy, output: string, address: string): string {
  const [line] = /corosync-cluster join .*/.exec(output)!;
  return machine.run(["sh", "-c", line.replace("ADDRESS", address)]);
}

function startPacemaker(machine: MachineCopy): void {
  machine.run(["sh", "-c", `cibadmin --empty >${CIB}`]);
  // By default, a new cluster waits 20 s for other nodes, and starts no resource without fencing.
  for (const [name, value] of Object.entries({ "dc-deadtime": "2s", "stonith-enabled": "false" }))
    machine.run(["env", `CIB_file=${CIB}`, "crm_attribute", "--name", name, "--update", value]);
  machine.run(["chown", "-R", "hacluster:haclient", "/var/lib/pacemaker/cib"]);
  machine.start(["pacemakerd", "--foreground"]);
}

it("with only the Debian package, a cluster is set up and changed without restarting Pacemaker's resource", {
  timeout: 900_000,
}, async () => {
  const { folder, debianPackage } = await buildDistribution(true);
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const start = async (name: string) => {
    const machine = await MachineCopy.start(name);
    onTestFinished(() => machine.end());
    return machine;
  };
  const network = await start("switch");
  network.run(["ip", "link", "add", "bridge", "up", "type", "bridge"]);
  const machines: MachineCopy[] = [];
  for (const name of NAMES) {
    const machine = await start(name);
    machine.plugInto(network, "bridge", `192.0.2.${machines.push(machine)}/24`);
    install(machine, debianPackage!);
  }
  const [alpha, beta, gamma, delta] = machines as [MachineCopy, MachineCopy, MachineCopy, MachineCopy];
  const pacemakerShows = (text: string) =>
    waitFor(() => expect(alpha.run(["sh", "-c", "crm_mon --one-shot || true"])).toContain(text));

  const began = performance.now();
  const first = alpha.run(["corosync-cluster", "init", "shop", "--link", "192.0.2.1"]);
  const third = runPrintedLine(gamma, runPrintedLine(beta, first, "192.0.2.2"), "192.0.2.3");
  console.log(`Three hosts were set up in ${((performance.now() - began) / 1000).toFixed(1)} s.`);
  expect(third).toContain("Members: alpha, beta, gamma. The cluster is quorate.");

  for (const machine of [alpha, beta, gamma]) startPacemaker(machine);
  await pacemakerShows("Online: [ alpha beta gamma ]");
  alpha.run(["cibadmin", "--create", "--scope", "resources", "--xml-text", RESOURCE]);
  alpha.run(["cibadmin", "--create", "--scope", "constraints", "--xml-text", PREFERENCE]);
  await pacemakerShows("Started alpha");
  // The agent creates this file when it starts the resource, and removes it when it stops it.
  const startTime = () => alpha.run(["find", "/run", "-name", "Dummy-dummy.state", "-printf", "%T@"]);
  const started = startTime();
  expect(started).not.toBe("");

  expect(runPrintedLine(delta, third, "192.0.2.4")).toContain("Members: alpha, beta, gamma, delta.");
  startPacemaker(delta);
  await pacemakerShows("Online: [ alpha beta delta gamma ]");

  const edited = beta
    .run(["cat", "/etc/corosync/corosync.conf"])
    .replace("totem {", "totem {\n\ttoken: 5000");
  beta.run(["tee", "/tmp/new.conf"], edited);
  beta.run(["corosync-cluster", "apply", "/tmp/new.conf", "--yes"]);
  for (const machine of machines)
    expect(machine.run(["corosync-cmapctl", "-g", "totem.token"])).toContain("= 5000");

  gamma.run(["pacemakerd", "--shutdown"]);
  await pacemakerShows("OFFLINE: [ gamma ]");
  alpha.run(["corosync-cluster", "remove", "gamma", "--yes"]);
  alpha.run(["crm_node", "--force", "--remove", "gamma"]);
  await pacemakerShows("3 nodes configured");
  await pacemakerShows("Online: [ alpha beta delta ]");
  await pacemakerShows("partition with quorum");
  expect(startTime()).toBe(started);
});
