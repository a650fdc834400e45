import { resolve } from "node:path";
import {
  type DaemonKind,
  type DeviceView,
  type Host,
  type LabProcess,
  type StressClient,
  startStress,
  type VoteView,
} from "../src/index.ts";
import { CDevice } from "../src/quorum-device.ts";

const CLIENT_FILE = resolve(import.meta.dirname, "../dist/quorum-client.js");
/** The group of CPG that all clients are in. */
const MARKS = "marks";
/** The group whose events `OurNode.order` reports. */
export const ORDERED = "ordered";

/** Queries and changes the votes of a host's daemon, through either C's tools or our client. */
export interface QuorumNode {
  view(): Promise<VoteView>;
  /**
   * Multicasts a mark and waits for the marks of all members. By then this daemon has processed everything that they
   * multicast earlier. It must be called on all members of a ring at once.
   */
  mark(members: number): Promise<void>;
  setExpected(expectedVotes: number): Promise<void>;
  setVotes(nodeId: number, votes: number): Promise<void>;
  cancelWaitForAll(): Promise<void>;
  /** Registers a quorum device that casts its vote in every ring, and whose partition wins. `close` ends it. */
  useDevice(name: string): Promise<void>;
  /** What this node knows of the quorum devices of the members. */
  devices(): Promise<DeviceView>;
  close(): Promise<void>;
}

/** Connects to the daemon that runs in a host. */
export function quorumNode(host: Host, kind: DaemonKind): Promise<QuorumNode> {
  return kind === "c" ? CNode.connect(host) : OurNode.connect(host);
}

/** Talks to a daemon through C's tools. */
class CNode implements QuorumNode {
  readonly #host: Host;
  readonly #marks: StressClient;
  #marksTaken = 0;
  #device: CDevice | null = null;

  private constructor(host: Host, marks: StressClient) {
    this.#host = host;
    this.#marks = marks;
  }

  static async connect(host: Host): Promise<CNode> {
    return new CNode(host, await startStress(host, "c", { group: MARKS, seed: 0, maxLengthBytes: 4 }));
  }

  async view(): Promise<VoteView> {
    // corosync-quorumtool exits with 2 when the node is not quorate.
    const shell = `/usr/sbin/corosync-quorumtool -s || test $? = 2; /usr/sbin/corosync-cmapctl runtime.votequorum.`;
    return readVoteView(await this.#host.run(["sh", "-ec", shell]));
  }

  async mark(members: number): Promise<void> {
    this.#marks.send(1);
    this.#marksTaken += members;
    await this.#marks.waitForDelivered(this.#marksTaken);
  }

  async setExpected(expectedVotes: number): Promise<void> {
    await this.#host.run(["/usr/sbin/corosync-quorumtool", "-e", String(expectedVotes)]);
  }

  async setVotes(nodeId: number, votes: number): Promise<void> {
    const args = ["-v", String(votes), "-n", String(nodeId)];
    await this.#host.run(["/usr/sbin/corosync-quorumtool", ...args]);
  }

  async cancelWaitForAll(): Promise<void> {
    const args = ["-s", "quorum.cancel_wait_for_all", "u8", "1"];
    await this.#host.run(["/usr/sbin/corosync-cmapctl", ...args]);
  }

  async useDevice(name: string): Promise<void> {
    this.#device = await CDevice.start(this.#host, name);
  }

  async devices(): Promise<DeviceView> {
    const text = await this.#host.run(["sh", "-c", "/usr/sbin/corosync-quorumtool -s || test $? = 2"]);
    const states = [...text.matchAll(/^ *(\d+) +\d+ +(N?A,N?V,N?MW) /gm)];
    return {
      name: /^ +0 +\d+ +(\S+)/m.exec(text)?.[1] ?? "",
      states: Object.fromEntries(states.map(([, nodeId, state]) => [nodeId, state!])),
    };
  }

  async close(): Promise<void> {
    await this.#marks.kill();
    await this.#device?.kill();
  }
}

/** Parses the output of C's tools. */
function readVoteView(text: string): VoteView {
  const line = (title: string) => new RegExp(`^${title}: +(.*?) *$`, "m").exec(text)![1]!;
  const number = (title: string) => Number.parseInt(line(title), 10);
  const pairs = (pattern: RegExp) =>
    Object.fromEntries([...text.matchAll(pattern)].map(([, key, value]) => [key, Number(value)]));
  return {
    quorate: line("Quorate") === "Yes",
    expected_votes: number("Expected votes"),
    highest_expected: number("Highest expected"),
    total_votes: number("Total votes"),
    quorum: number("Quorum"),
    flags: line("Flags").split(" ").filter(Boolean),
    members_votes: pairs(/^ *(\d+) +(\d+) /gm),
    "runtime.votequorum": pairs(/^runtime\.votequorum\.(\w+) \(\w+\) = (\d+)$/gm),
  };
}

/** Talks to a daemon through our client, which stays connected. */
export class OurNode implements QuorumNode {
  readonly #process: LabProcess;
  #answers = 1;

  private constructor(process: LabProcess) {
    this.#process = process;
  }

  static async connect(host: Host): Promise<OurNode> {
    const process = host.spawn(
      [globalThis.process.execPath, CLIENT_FILE, MARKS, ORDERED],
      `client of host ${host.number}`,
    );
    const node = new OurNode(process);
    await process.waitForLog(/^"ready"$/);
    return node;
  }

  async view(): Promise<VoteView> {
    return (await this.command("view")) as VoteView;
  }

  async mark(members: number): Promise<void> {
    await this.#done(`mark ${members}`);
  }

  async setExpected(expectedVotes: number): Promise<void> {
    await this.#done(`expected ${expectedVotes}`);
  }

  async setVotes(nodeId: number, votes: number): Promise<void> {
    await this.#done(`votes ${nodeId} ${votes}`);
  }

  async cancelWaitForAll(): Promise<void> {
    await this.#done("cancel");
  }

  async useDevice(name: string): Promise<void> {
    await this.#done(`register ${name}`);
    await this.#done("masterWins");
  }

  async devices(): Promise<DeviceView> {
    return (await this.command("devices")) as DeviceView;
  }

  /** The events since the last call, in order. */
  async order(): Promise<string[]> {
    return (await this.command("order")) as string[];
  }

  async command(line: string): Promise<unknown> {
    this.#process.write(line);
    this.#answers++;
    const wanted = this.#answers;
    const { log } = this.#process;
    const answer = await log.until(() => log.lines[wanted - 1], `answer to ${line}`);
    return JSON.parse(answer);
  }

  async close(): Promise<void> {
    await this.#process.kill("SIGKILL");
  }

  async #done(line: string): Promise<void> {
    const answer = await this.command(line);
    if (answer !== "done") throw new Error(`${line}: ${String(answer)}`);
  }
}
