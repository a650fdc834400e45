import { LabProcess, LineLog } from "@corosync/lab-process";
import { MachineCopy } from "../machine-copy.ts";
import type { Image } from "./image.ts";
import { playWatchdog } from "./watchdog.ts";

/** The networks of the manual. Each host has an interface in each, eth0 to eth2. */
export const NETWORKS = ["192.0.2", "198.51.100", "203.0.113"];

/**
 * sbd must not reach this machine. A copy has its own /dev and a read-only /proc/sys. It also gets no sysrq, and a pipe
 * as its watchdog.
 */
const MAKE_HARMLESS = `
[ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger
mkfifo /dev/watchdog
`;
/** Like the copy's systemd, a command cannot reboot, load a module or make a device. */
const SHELL = [
  ..."setpriv --bounding-set -sys_time,-sys_module,-sys_boot,-sys_rawio,-sys_nice,-mknod".split(" "),
  ..."env -i --chdir=/root HOME=/root PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive bash".split(" "),
];

/** Starts the switches of `NETWORKS`. They also serve as a client, with the address 254 in each network. */
export async function startSwitches(): Promise<MachineCopy> {
  const switches = await MachineCopy.start("switches");
  const add = (network: string, i: number) =>
    `ip link add bridge${i} up type bridge; ip address add ${network}.254/24 dev bridge${i}`;
  switches.run(["sh", "-ec", NETWORKS.map(add).join("\n")]);
  return switches;
}

/** A host with systemd, a disk that survives a reset, cables, and a watchdog that resets only this host. */
export class Host {
  readonly name: string;
  /** The last part of its addresses. */
  readonly number: number;
  /** How often its watchdog has reset it. */
  resets = 0;
  readonly #switches: MachineCopy;
  readonly #disk: string;
  readonly #transcript: LineLog;
  readonly #cables = NETWORKS.map(() => true);
  #running: { machine: MachineCopy; ports: string[]; stopWatchdog: () => void } | null = null;
  /** Resolves when the last reset is over. */
  #reset: Promise<void> = Promise.resolve();

  constructor(name: string, number: number, image: Image, switches: MachineCopy) {
    this.name = name;
    this.number = number;
    this.#switches = switches;
    this.#disk = image.copy();
    this.#transcript = new LineLog(`commands on ${name}`);
  }

  async powerOn(): Promise<void> {
    const beforeBoot = (machine: MachineCopy) => {
      machine.run(["sh", "-ec", MAKE_HARMLESS]);
      const ports = NETWORKS.map((network, i) =>
        machine.plugInto(this.#switches, `bridge${i}`, `${network}.${this.number}/24`, `eth${i}`),
      );
      const stopWatchdog = playWatchdog(machine.pathOf("/dev/watchdog"), () => {
        this.resets++;
        this.#reset = this.#stop().then(() => this.powerOn());
      });
      this.#running = { machine, ports, stopWatchdog };
      for (const [i, isPlugged] of this.#cables.entries()) if (!isPlugged) this.setCable(i, false);
    };
    await MachineCopy.startWithSystemd(this.name, "/", { disk: this.#disk, beforeBoot });
    // A test that fails saves this output.
    new LabProcess([...this.shell, "-c", "exec journalctl --follow --lines=all --output=short-precise"], {
      title: `journal of ${this.name}`,
    });
  }

  async powerOff(): Promise<void> {
    await this.#reset;
    await this.#stop();
  }

  async #stop(): Promise<void> {
    const running = this.#running;
    if (running === null) return;
    this.#running = null;
    running.stopWatchdog();
    // No packet may announce the end of a process.
    for (const port of running.ports) this.#switches.run(["ip", "link", "delete", port]);
    await running.machine.end();
  }

  /** @param network an index of `NETWORKS` */
  setCable(network: number, isPlugged: boolean): void {
    this.#cables[network] = isPlugged;
    const port = this.#running?.ports[network];
    if (port !== undefined) this.#switches.run(["ip", "link", "set", port, isPlugged ? "up" : "down"]);
  }

  /** The command that starts root's shell on this host. It changes with each boot. */
  get shell(): string[] {
    if (this.#running === null) throw new Error(`${this.name} is switched off`);
    return this.#running.machine.enter(SHELL);
  }

  /** Runs commands until one fails. @returns both output streams @throws Error with the output, if a command fails */
  async run(commands: string, input = ""): Promise<string> {
    const shell = new LabProcess([...this.shell, "-ec", commands], { mergeErrors: true });
    shell.child.stdin?.end(input);
    const { code } = await shell.exited;
    const { text } = shell.log;
    const record = `${new Date().toISOString()} ${this.name}# ${commands.trim()}\n${text}`;
    this.#transcript.append(record);
    // The transcript has the output.
    shell.log.lines.length = 0;
    if (code !== 0) throw new Error(`status ${code} of ${record}`);
    return text;
  }
}
