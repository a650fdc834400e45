import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { expect } from "vitest";
import { daemonCommand } from "../src/daemon-node.ts";
import { type Host, inRoot, type LabProcess, type ProcessExit } from "../src/index.ts";

const NO_FENCING = 'name="stonith-enabled" value="false"';
const WATCHDOG_SECONDS = 5;
/** What docs/administrators/fencing.md advises for three nodes and that watchdog. */
const WATCHDOG_FENCING = 'name="stonith-watchdog-timeout" value="22"';

/** A configuration with one dummy resource, and a startup wait of 2 s instead of 20 s. */
const clusterInformationBase = (fencing: string) => `
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="fencing" ${fencing}/>
        <nvpair id="startup" name="startup-fencing" value="false"/>
        <nvpair id="deadtime" name="dc-deadtime" value="2s"/>
      </cluster_property_set>
    </crm_config>
    <nodes/>
    <resources><primitive id="dummy" class="ocf" provider="pacemaker" type="Dummy"/></resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
`;

/** A fence agent that appends its target to a file, and switches nothing off. */
const FENCE_AGENT = `#!/bin/sh
input=$(cat)
case $input in
*action=metadata*) echo '<resource-agent name="fence_record"><parameters/><actions/></resource-agent>' ;;
*action=off*) echo "$input" | sed -n 's/^nodename=//p' >>/run/fenced ;;
esac
`;

async function mountState(host: Host, fencing: string, root?: string): Promise<void> {
  for (const [folder, mountPoint] of [
    ["pacemaker-lib", "/var/lib/pacemaker"],
    ["pacemaker-log", "/var/log/pacemaker"],
  ] as const) {
    const directory = join(host.directory, folder);
    for (const part of ["cib", "pengine", "blackbox", "cores"])
      mkdirSync(join(directory, part), { recursive: true });
    if (folder === "pacemaker-lib")
      writeFileSync(join(directory, "cib", "cib.xml"), clusterInformationBase(fencing).trim(), {
        mode: 0o600,
      });
    await host.run(["mount", "--bind", directory, (root ?? "") + mountPoint]);
    await host.run(inRoot(root, ["chown", "-R", "hacluster:haclient", mountPoint]));
  }
}

/** Debian's Pacemaker on a host whose corosync runs. */
export class PacemakerHost {
  readonly name: string;
  readonly #host: Host;
  /** The command that runs a tool where Pacemaker runs. */
  readonly #wrapper: readonly string[];
  readonly #process: LabProcess;

  private constructor(host: Host, name: string, wrapper: readonly string[], process: LabProcess) {
    this.#host = host;
    this.name = name;
    this.#wrapper = wrapper;
    this.#process = process;
  }

  /**
   * @param name the host's name in the nodelist
   * @param root the chroot of another release to run Pacemaker from; default none
   */
  static async start(host: Host, name: string, root?: string): Promise<PacemakerHost> {
    await mountState(host, NO_FENCING, root);
    // Set a private host name, because all hosts of a lab share the machine's.
    const shell = ["sh", "-c", 'hostname "$1"; exec pacemakerd -f', "pacemaker", name];
    const process = host.spawn(["unshare", "--uts", ...inRoot(root, shell)], `pacemaker of ${name}`);
    return new PacemakerHost(host, name, inRoot(root, []), process);
  }

  /** Starts our daemon, diskless SBD and Pacemaker under the harmless watchdog of sbd-host.sh. */
  static async bootWithSbd(host: Host, name: string): Promise<PacemakerHost> {
    await mountState(host, WATCHDOG_FENCING);
    const isolated = "unshare --uts --pid --fork --mount-proc --kill-child".split(" ");
    const withoutReboot = "setpriv --bounding-set -sys_boot --inh-caps -sys_boot".split(" ");
    const script = ["bash", join(import.meta.dirname, "sbd-host.sh"), name, `${WATCHDOG_SECONDS}`];
    const process = host.spawn([...isolated, ...withoutReboot, ...script, ...daemonCommand("ts", {})], name);
    await process.waitForLog(/^watchdog fed$/);
    const first = (await host.run(["pgrep", "--parent", `${process.pid}`])).trim();
    return new PacemakerHost(host, name, ["nsenter", "--target", first, "--pid", "--mount"], process);
  }

  /** With SBD, the output of the daemon and of the watchdog. */
  get log(): LabProcess["log"] {
    return this.#process.log;
  }

  /** Turns fencing on for the whole cluster. @returns a function that lists the nodes fenced so far */
  static async recordFencing(hosts: readonly PacemakerHost[]): Promise<() => string[]> {
    const inRun = (one: PacemakerHost, name: string) => join(one.#host.directory, "run", name);
    for (const one of hosts) {
      writeFileSync(inRun(one, "fenced"), "");
      mkdirSync(inRun(one, "agents"));
      writeFileSync(inRun(one, "agents/fence_record"), FENCE_AGENT, { mode: 0o755 });
      // Pacemaker looks for fence agents only there.
      await one.#host.run("mount -t overlay -o lowerdir=/run/agents:/usr/sbin agents /usr/sbin".split(" "));
    }
    const first = hosts[0]!;
    const device = '<primitive id="recorder" class="stonith" type="fence_record"/>';
    await first.#host.run(["cibadmin", "--create", "--scope", "resources", "--xml-text", device]);
    await first.#host.run(["crm_attribute", "--name", "stonith-enabled", "--update", "true"]);
    await waitFor(async () => expect(await first.#status()).toMatch(/recorder.*Started/));
    return () => hosts.flatMap((one) => readFileSync(inRun(one, "fenced"), "utf8").match(/.+/g) ?? []);
  }

  /** Resolves when this host shows the named nodes as online. */
  async showsOnline(names: readonly string[]): Promise<void> {
    await this.#shows(`Online: [ ${names.join(" ")} ]`);
  }

  /** Resolves when this host shows the resource running on the named node. */
  async showsResourceOn(name: string): Promise<void> {
    await this.#shows(`Started ${name}`);
  }

  async #shows(text: string): Promise<void> {
    await waitFor(async () => expect(await this.#status().catch(String)).toContain(text));
  }

  #status(): Promise<string> {
    return this.run(["crm_mon", "-1"]);
  }

  /** Runs a command where Pacemaker runs, and returns its output. */
  run(command: readonly string[]): Promise<string> {
    return this.#host.run([...this.#wrapper, ...command]);
  }

  /** Which host the resource runs on. */
  async resourceHost(): Promise<string> {
    return /Started (\S+)/.exec(await this.#status())![1]!;
  }

  stop(): Promise<ProcessExit> {
    return this.#process.kill("SIGTERM");
  }
}
