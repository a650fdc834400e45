import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "../src/index.ts";

/** The hosts' addresses, and a hosts file for each, so that they can learn of a change at different times. */
export class Names {
  readonly addresses: Map<number, string>;

  private constructor(
    readonly lab: Lab,
    readonly nameOf: (host: number) => string,
  ) {
    this.addresses = new Map(lab.hosts.map(({ number, address }) => [number, address]));
  }

  /** At first no name resolves. */
  static async mount(lab: Lab, nameOf: (host: number) => string): Promise<Names> {
    const names = new Names(lab, nameOf);
    names.publish([]);
    await Promise.all(
      lab.hosts.map((host) => host.run(["mount", "--bind", "/etc/corosync/hosts", "/etc/hosts"])),
    );
    return names;
  }

  /** Makes exactly the names of these hosts resolve, to their present addresses. */
  publish(hosts: readonly number[], at: readonly number[] = this.lab.numbers): void {
    const text = hosts.map((host) => `${this.addresses.get(host)} ${this.nameOf(host)}\n`).join("");
    // The file is rewritten in place, because a mount does not follow a replaced file.
    for (const host of at) writeFileSync(join(this.lab.host(host).directory, "etc", "hosts"), text);
  }

  /** Gives a host the address that ends in `last`, and returns it. Its name does not follow yet. */
  async move(host: number, last: number): Promise<string> {
    const address = this.lab.identity.address(last);
    await this.lab.host(host).run(["ip", "address", "del", `${this.addresses.get(host)}/24`, "dev", "eth0"]);
    await this.lab.host(host).run(["ip", "address", "add", `${address}/24`, "dev", "eth0"]);
    this.addresses.set(host, address);
    return address;
  }
}
