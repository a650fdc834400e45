import { readFileSync } from "node:fs";

/**
 * The names and addresses of one lab. A lab, including its bridge, lives in its own network namespaces, so two labs
 * cannot clash. Their subnets still differ, so that they can be told apart in logs and captures.
 */
export class LabIdentity {
  /** Up to 10 characters, letters and digits. */
  readonly name: string;
  /** First three bytes of the hosts' addresses. */
  readonly subnet: string;

  constructor(name: string) {
    if (!/^[a-z0-9]{1,10}$/.test(name)) {
      throw new RangeError(`lab name "${name}": use 1 to 10 lower case letters and digits`);
    }
    this.name = name;
    let fold = 0;
    for (const character of name) fold = (fold * 31 + character.charCodeAt(0)) % (64 * 256);
    // The third byte stays below those of the further links, which count down from 254.
    this.subnet = `10.${64 + (fold >> 8)}.${fold & 127}`;
  }

  get switchNamespace(): string {
    return `cslab-${this.name}-sw`;
  }

  hostNamespace(host: number): string {
    return `cslab-${this.name}-${host}`;
  }

  /** The bridge's end of a host's cable; inside the switch namespace only. */
  portName(host: number): string {
    return `port${host}`;
  }

  address(host: number): string {
    return `${this.subnet}.${host}`;
  }

  /** A host's address on a link. For link 0 it equals `address`. */
  linkAddress(host: number, link: number): string {
    return link === 0 ? this.address(host) : `10.${this.subnet.split(".")[1]}.${255 - link}.${host}`;
  }

  macAddress(host: number): string {
    return `02:00:00:00:00:${host.toString(16).padStart(2, "0")}`;
  }

  /** A host's IPv6 address, which ends in its number in hexadecimal and is the same in every lab. */
  address6(host: number): string {
    return `fd00::${host.toString(16)}`;
  }
}

/** The process that owns a lab. Its start time is recorded because pids are reused. */
export interface LabOwner {
  readonly pid: number;
  readonly startTimeTicks: string;
}

/** @returns undefined when there is no such living process. */
export function processOwner(pid: number): LabOwner | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    // The command name in parentheses may hold spaces; starttime is field 22, the 20th after it.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // A zombie is dead; it just has not been reaped yet.
    if (fields[0] === "Z") return undefined;
    return { pid, startTimeTicks: fields[19] ?? "" };
  } catch {
    return undefined;
  }
}

export function isAlive(owner: LabOwner): boolean {
  return processOwner(owner.pid)?.startTimeTicks === owner.startTimeTicks;
}
