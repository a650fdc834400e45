/**
 * Starts the hosts of the suite `procedures`, so that you can follow the manual by hand. Run it as root after a build:
 *
 *     node tools/distribution/test/procedures/main.ts FOLDER
 *
 * `FOLDER/alpha` then opens a shell on alpha, and `FOLDER/alpha -c COMMAND` runs one command. The program reads the
 * commands of `USAGE` from standard input, and removes the hosts when that ends.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Host, NETWORKS, startSwitches } from "./host.ts";
import { Image } from "./image.ts";

const USAGE = `new NAME NUMBER    start a new host with the addresses ${NETWORKS.map((one) => `${one}.NUMBER`).join(", ")}
off NAME, on NAME  cut or restore its power
unplug NAME [0-2]  disconnect one cable, or all
plug NAME [0-2]    connect them again
resets NAME        print how often the watchdog has reset the host
quit`;

const folder = process.argv[2];
if (folder === undefined) throw new Error("Name a folder for the scripts that open shells.");
mkdirSync(folder, { recursive: true });

class HostWithScript extends Host {
  override async powerOn(): Promise<void> {
    await super.powerOn();
    writeFileSync(join(folder!, this.name), `#!/bin/sh\nexec ${this.shell.join(" ")} "$@"\n`, {
      mode: 0o700,
    });
  }
}

using image = await Image.make();
const switches = await startSwitches();
const hosts = new Map<string, Host>();

async function execute(verb = "", name = "", operand = ""): Promise<string> {
  if (verb === "new" && /^[a-z][\w-]*$/.test(name) && /^\d+$/.test(operand)) {
    await hosts.get(name)?.powerOff();
    hosts.set(name, new HostWithScript(name, Number(operand), image, switches));
    return execute("on", name);
  }
  const host = hosts.get(name);
  if (host === undefined) return USAGE;
  if (verb === "resets") return `${host.resets}`;
  if (verb === "on" || verb === "off") await host.powerOff();
  else if (verb === "plug" || verb === "unplug")
    for (const i of operand === "" ? NETWORKS.keys() : [Number(operand)]) host.setCable(i, verb === "plug");
  else return USAGE;
  if (verb === "on") await host.powerOn();
  return `done: ${verb} ${name}`;
}

const input = createInterface({ input: process.stdin });
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => input.close());
console.log(USAGE);
try {
  for await (const line of input) {
    if (line === "quit") break;
    console.log(await execute(...line.trim().split(/\s+/)));
  }
} finally {
  process.stdin.destroy();
  for (const host of hosts.values()) await host.powerOff();
  await switches.end();
}
