import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { expect } from "vitest";
import { type Host, inRoot, type LabProcess, type ProcessExit } from "../src/index.ts";

/** A configuration without fencing, with one dummy resource and a startup wait of 2 s instead of 20 s. */
const CLUSTER_INFORMATION_BASE = `
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="fencing" name="stonith-enabled" value="false"/>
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

/** Debian's Pacemaker on a host whose corosync runs. */
export class PacemakerHost {
  readonly name: string;
  readonly #host: Host;
  readonly #root: string | undefined;
  readonly #process: LabProcess;

  private constructor(host: Host, name: string, root: string | undefined, process: LabProcess) {
    this.#host = host;
    this.name = name;
    this.#root = root;
    this.#process = process;
  }

  /**
   * @param name the host's name in the nodelist
   * @param root the chroot of another release to run Pacemaker from; default none
   */
  static async start(host: Host, name: string, root?: string): Promise<PacemakerHost> {
    for (const [folder, mountPoint] of [
      ["pacemaker-lib", "/var/lib/pacemaker"],
      ["pacemaker-log", "/var/log/pacemaker"],
    ] as const) {
      const directory = join(host.directory, folder);
      for (const part of ["cib", "pengine", "blackbox", "cores"])
        mkdirSync(join(directory, part), { recursive: true });
      if (folder === "pacemaker-lib")
        writeFileSync(join(directory, "cib", "cib.xml"), CLUSTER_INFORMATION_BASE.trim(), { mode: 0o600 });
      await host.run(["mount", "--bind", directory, (root ?? "") + mountPoint]);
      await host.run(inRoot(root, ["chown", "-R", "hacluster:haclient", mountPoint]));
    }
    // Set a private host name, because all hosts of a lab share the machine's.
    const shell = ["sh", "-c", 'hostname "$1"; exec pacemakerd -f', "pacemaker", name];
    const process = host.spawn(["unshare", "--uts", ...inRoot(root, shell)], `pacemaker of ${name}`);
    return new PacemakerHost(host, name, root, process);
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
    return this.#host.run(inRoot(this.#root, ["crm_mon", "-1"]));
  }

  /** Which host the resource runs on. */
  async resourceHost(): Promise<string> {
    return /Started (\S+)/.exec(await this.#status())![1]!;
  }

  stop(): Promise<ProcessExit> {
    return this.#process.kill("SIGTERM");
  }
}
