import { describe, expect, it } from "vitest";
import { type DaemonKind, type Host, type StressClient, startStress } from "../src/index.ts";
import { type InteropCluster, mixTitle, withCluster } from "./interop-cluster.ts";

const FOUR: readonly DaemonKind[] = ["ts", "c", "ts", "c"];
const SIDES = [
  [1, 2],
  [3, 4],
] as const;
const CONFIG = {
  tokenTimeoutMs: 600,
  votequorum: true,
  debug: true,
  // A held host requests retransmission on every rotation, and must not be declared failed for that.
  totem: { fail_recv_const: 10_000_000 },
};

/** How messages begin, in hex: the name of their totem group, and their id (spec services-cpg-sam 1.3). */
const BARRIER = "0100040073796e6300000000";
const VOTES = "010001006100000500";

const NODEUP = "joined 4";
const PROCDOWN = "left 5";
const MESSAGES = "messages";

/** Stalls a host's synchronization by dropping packets with a message. @returns a function that releases it */
async function hold(host: Host, message: string): Promise<() => Promise<unknown>> {
  const rule = ["PREROUTING", "-i", "eth0", "-p", "udp", "-m", "string", "--algo", "bm"];
  const iptables = (verb: string) =>
    host.run(["iptables", "-w", "-t", "raw", verb, ...rule, "--hex-string", `|${message}|`, "-j", "DROP"]);
  await iptables("-A");
  return () => iptables("-D");
}

function join(cluster: InteropCluster, host: number): Promise<StressClient> {
  const options = { group: "g", seed: host, maxLengthBytes: 200 };
  return startStress(cluster.lab.host(host), cluster.clientKind(host), options);
}

/** The events that a member saw about a process, in order. Consecutive messages count as one. */
function eventsAbout(events: readonly string[], { nodeId, pid, address }: StressClient): string[] {
  const found: string[] = [];
  for (const event of events) {
    if (event.startsWith(`message ${nodeId} ${pid} `)) {
      if (found.at(-1) !== MESSAGES) found.push(MESSAGES);
      continue;
    }
    const [, left, joined] = /^confchg .* left(.*) joined(.*)$/.exec(event) ?? [];
    for (const [verb, list] of Object.entries({ left, joined })) {
      const reason = new RegExp(` ${address}:(\\d+)`).exec(list ?? "")?.[1];
      if (reason !== undefined) found.push(`${verb} ${reason}`);
    }
  }
  return found;
}

interface Merge {
  /** The host that does not get a message of the synchronization, and the message. */
  readonly held: number;
  readonly message: string;
  /** When to kill X and Y: once the process on host 1 sees the merge, or once a daemon logs a line. */
  readonly until: "merged" | { readonly host: number; readonly logs: RegExp };
  /** Whether X and Y send messages all the while. */
  readonly sending?: boolean;
}

/** Two sides of a ring, with a bystander process on each host that observes other processes leaving. */
class MergingSides {
  readonly #cluster: InteropCluster;
  readonly #bystanders: readonly StressClient[];

  private constructor(cluster: InteropCluster, bystanders: readonly StressClient[]) {
    this.#cluster = cluster;
    this.#bystanders = bystanders;
  }

  static async start(cluster: InteropCluster): Promise<MergingSides> {
    await cluster.startAll();
    return new MergingSides(cluster, await Promise.all(cluster.numbers.map((host) => join(cluster, host))));
  }

  /**
   * Merges the sides, and kills X, on host 2 with its C daemon, and Y, on host 1 with ours, in the middle.
   * @returns X, and what the processes on hosts 1 to 4 saw of each since the merge began
   */
  async merge(merge: Merge): Promise<{ process: StressClient; x: string[][]; y: string[][] }> {
    const { lab } = this.#cluster;
    const [y, x] = await Promise.all([join(this.#cluster, 1), join(this.#cluster, 2)]);
    const all = [...this.#bystanders, x, y];
    await Promise.all(this.#bystanders.map((one) => one.waitForGroup(all)));
    await this.part(...SIDES);
    const sideOf = ({ nodeId }: StressClient) => all.filter((one) => one.nodeId <= 2 === nodeId <= 2);
    await Promise.all(this.#bystanders.map((one) => one.waitForGroup(sideOf(one))));
    const starts = this.#bystanders.map(({ process }) => process.log.lines.length);
    if (merge.sending === true) {
      for (const one of [x, y]) one.send(100_000);
      // Otherwise the merge could start before their first messages, which would then wait until it ends.
      await Promise.all([x, y].map((one) => this.#heard(one, starts[0]!)));
    }
    // Hold only now: a side that re-formed its ring earlier, because a daemon was delayed, would get stuck.
    const release = await hold(lab.host(merge.held), merge.message);
    const inTheMiddle = this.#reached(merge.until);
    await lab.heal();
    await inTheMiddle;
    await Promise.all([x.kill(), y.kill()]);
    // Host 1 is not held, so it reports X's departure at its position in the total order.
    await this.#waitForDeparture(this.#bystanders[0]!, x);
    await release();
    await this.#cluster.waitForRing(this.#cluster.numbers);
    await Promise.all(this.#bystanders.map((one) => this.#waitForDeparture(one, y)));
    const fates = (of: StressClient) =>
      this.#bystanders.map(({ process }, i) => eventsAbout(process.log.lines.slice(starts[i]), of));
    return { process: x, x: fates(x), y: fates(y) };
  }

  /** Partitions the ring. */
  async part(...parts: readonly (readonly number[])[]): Promise<void> {
    await this.#cluster.lab.cut(...parts);
    await Promise.all(parts.map((part) => this.#cluster.waitForRing(part)));
  }

  /** Waits until the bystander on a host sees a process leave. */
  waitForDeparture(host: number, process: StressClient, from: number): Promise<string> {
    return this.#waitForDeparture(this.#bystanders[host - 1]!, process, from);
  }

  linesOf(host: number): number {
    return this.#bystanders[host - 1]!.process.log.lines.length;
  }

  #waitForDeparture(bystander: StressClient, { address }: StressClient, from = 0): Promise<string> {
    return bystander.process.waitForLog(new RegExp(`^confchg .* left.* ${address}:5\\b.* joined`), { from });
  }

  /** Waits until the bystander on host 1 gets a message from a process. */
  #heard({ nodeId, pid }: StressClient, from: number): Promise<string> {
    return this.#bystanders[0]!.process.waitForLog(new RegExp(`^message ${nodeId} ${pid} `), { from });
  }

  #reached(until: Merge["until"]): Promise<string> {
    const { log } = until === "merged" ? this.#bystanders[0]!.process : this.#cluster.node(until.host);
    const pattern = until === "merged" ? /^confchg .* joined .*:4$/ : until.logs;
    return log.waitFor(pattern, { from: log.lines.length });
  }
}

describe(mixTitle(FOUR), () => {
  it("reports a process's exit as C does, at any point of a merge (8.5)", () =>
    withCluster(FOUR, CONFIG, async (cluster) => {
      const sides = await MergingSides.start(cluster);
      // Our node lets a process leave when the synchronization is over, after all its messages.
      const ofOurs = [[PROCDOWN], [PROCDOWN], [NODEUP, PROCDOWN], [NODEUP, PROCDOWN]];

      // X and Y die after CPG has synchronized: both are reported in the same way.
      const late = await sides.merge({ held: 4, message: VOTES, until: "merged" });
      expect(late.x).toEqual(ofOurs);
      expect(late.y).toEqual(ofOurs);

      // X dies between the joinlist and the last barrier: it reappears on the other C node, but not on ours.
      const middle = await sides.merge({
        held: 3,
        message: BARRIER,
        until: { host: 1, logs: /downlist of node 2:/ },
      });
      expect(middle.x).toEqual([[PROCDOWN], [PROCDOWN], [PROCDOWN], [PROCDOWN, NODEUP]]);
      expect(middle.y).toEqual(ofOurs);
      // The next synchronization with X's node corrects that.
      const from = sides.linesOf(4);
      await sides.part([1], [2, 3, 4]);
      await sides.waitForDeparture(4, middle.process, from);
      await cluster.lab.heal();
      await cluster.waitForRing(cluster.numbers);

      // X dies before its node's joinlist: the other side sees a process leave that it never saw join. Messages of X
      // that the C node still holds arrive later.
      const early = await sides.merge({
        held: 2,
        message: BARRIER,
        until: { host: 2, logs: /Sync members\[4\]/ },
        sending: true,
      });
      const [before, after] = [
        [MESSAGES, PROCDOWN, MESSAGES],
        [PROCDOWN, MESSAGES],
      ];
      expect(early.x.slice(0, 3)).toEqual([before, before, after]);
      // Once released, the C node may send its joinlist before it has delivered X's departure. The other C node then
      // reports X as in the previous case.
      expect(early.x[3]).toBeOneOf([after, [PROCDOWN, NODEUP, MESSAGES]]);
      const [here, there] = [
        [MESSAGES, PROCDOWN],
        [NODEUP, MESSAGES, PROCDOWN],
      ];
      expect(early.y).toEqual([here, here, there, there]);
    }));
});
