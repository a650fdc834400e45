import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { freePeers } from "./deployment/free-ports.ts";

/**
 * Starts a daemon that loads the lock service, named only in its configuration, and waits for its ring to form.
 * @param services the names of further services
 */
export async function startDaemon(
  program: string,
  folder: string,
  env: NodeJS.ProcessEnv,
  services: readonly string[] = [],
): Promise<LabProcess> {
  const [peer] = await freePeers(1);
  const { port } = new URL(`udp://${peer}`);
  const configuration = join(folder, "corosync.conf");
  writeFileSync(
    configuration,
    `totem {\n version: 2\n cluster_name: installed\n transport: udpu\n interface {\n  mcastport: ${port}\n }\n}
nodelist {\n node {\n  nodeid: 1\n  ring0_addr: 127.0.0.1\n }\n}
logging {\n to_stderr: yes\n to_syslog: no\n}
${["@corosync/lock", ...services].map((name) => `service {\n name: ${name}\n}`).join("\n")}
system {\n state_dir: ${folder}\n ipc_socket_dir: ${folder}\n}\n`,
  );
  const command = [program, "-f", "-c", configuration, "-l", join(folder, "corosync.pid")];
  const daemon = new LabProcess(command, { cwd: "/", env });
  await daemon.errors.waitForText("Completed service synchronization, ready to provide service.");
  return daemon;
}
