import { resolve } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { type Host, startStress } from "../src/index.ts";
import { withCluster } from "./interop-cluster.ts";

const EXAMPLE = resolve(import.meta.dirname, "../../../examples/shared-state/dist/main.js");
/** The example listens on its host's loopback. Each line is a POST, or a GET if it is empty; the answer is one line. */
const HTTP_CLIENT = `
  for await (const body of (await import("node:readline")).createInterface({ input: process.stdin })) {
    const answer = fetch("http://127.0.0.1:8080", body ? { method: "POST", body } : {});
    console.log(JSON.stringify(await answer.then((response) => response.text()).catch(String)));
  }`;

async function startMember(host: Host) {
  const program = host.spawn([process.execPath, EXAMPLE], `example ${host.number}`);
  const client = host.spawn([process.execPath, "--input-type=module", "-e", HTTP_CLIENT], "HTTP client");
  const request = async (body: string): Promise<string> => JSON.parse(await client.ask(body, /^"/));
  await program.waitForLog(/^try: /);
  return {
    program,
    write: async (form: string) => expect(await request(form)).toBe(""),
    read: async () => (await request("")).split("\n").slice(0, -1),
    copiesSent: () => program.log.lines.filter((line) => line.startsWith("sending ")).length,
    /** Signals the instance, and resolves when SAM has replaced it. */
    async replace(signal: NodeJS.Signals) {
      const { lines } = program.log;
      const from = lines.length;
      process.kill(
        Number(
          lines
            .findLast((line) => line.startsWith("instance "))!
            .split(" ")
            .at(-1),
        ),
        signal,
      );
      await program.waitForLog(/^try: /, { from });
    },
  };
}

type Member = Awaited<ReturnType<typeof startMember>>;

async function allHave(members: readonly Member[], settings: readonly string[]): Promise<void> {
  for (const member of members)
    await waitFor(async () => expect(new Set(await member.read())).toEqual(new Set(settings)));
}

const tc = (host: Host, command: string) => host.run(`tc ${command}`.split(" "));

it("the example of shared state converges after a late join, a kill, a hang and a sender's death, while a member writes", () =>
  withCluster(["ts", "c", "ts"], { tokenTimeoutMs: 2000 }, async (cluster) => {
    const { lab } = cluster;
    await cluster.startAll();
    const [first, second] = await Promise.all([startMember(lab.host(1)), startMember(lab.host(2))]);
    const settings = Array.from({ length: 2000 }, (_, index) => `key${index}=old`);
    await first.write(settings.join("&"));
    await allHave([first, second], settings);
    const whileWriting = async <T>(writer: Member, event: Promise<T>): Promise<T> => {
      let isOver = false;
      const writing = waitFor(async () => {
        settings.push(`key${settings.length}=new`);
        await writer.write(settings.at(-1)!);
        return isOver;
      });
      const result = await event;
      isOver = true;
      await writing;
      return result;
    };

    const late = await whileWriting(first, startMember(lab.host(3)));
    const members = [first, second, late];
    const copiesSent = () => members.reduce((sum, member) => sum + member.copiesSent(), 0);
    await allHave(members, settings);
    for (const [member, signal] of [
      [first, "SIGKILL"],
      [second, "SIGSTOP"],
    ] as const) {
      const before = copiesSent();
      await whileWriting(late, member.replace(signal));
      await allHave(members, settings);
      expect(copiesSent() - before).toBe(1);
    }

    // The transfer now takes seconds. The sender's daemon has queued all of it, so it must die too.
    const copiesBefore = members.map((member) => member.copiesSent());
    const hasSent = (number: number) => members[number - 1]!.copiesSent() > copiesBefore[number - 1]!;
    for (const number of [1, 3])
      await tc(lab.host(number), "qdisc add dev eth0 root tbf rate 2mbit burst 20k limit 2m");
    await second.replace("SIGKILL");
    await waitFor(async () => (await second.read()).length > 0);
    const [sender, other] = hasSent(1) ? [1, 3] : [3, 1];
    await Promise.all([cluster.node(sender).kill(), members[sender - 1]!.program.kill()]);
    expect((await second.read()).length).toBeLessThan(settings.length);
    await tc(lab.host(other), "qdisc del dev eth0 root");
    await whileWriting(
      members[other - 1]!,
      waitFor(() => hasSent(other)),
    );
    await allHave([second, members[other - 1]!], settings);
  }));

it("the example of shared state converges after a paused daemon, a failed switch and a restart of all daemons", () =>
  withCluster(["ts", "ts", "c"], {}, async (cluster) => {
    const { lab, numbers } = cluster;
    await cluster.startAll();
    const members = await Promise.all(lab.hosts.map(startMember));
    const [first, second] = members as [Member, Member];
    await first.write("a=old");
    // A message that the members cannot read must not end them.
    (await startStress(lab.host(1), "c", { group: "shared-state", seed: 1 })).send(1);
    await first.program.errors.waitForText("Ignored a message");
    await allHave(members, ["a=old"]);

    cluster.node(1).process.signal("SIGSTOP");
    await cluster.waitForRing([2, 3]);
    await second.write("a=new");
    await allHave(members.slice(1), ["a=new"]);
    cluster.node(1).process.signal("SIGCONT");
    await allHave(members, ["a=new"]);

    await lab.cut([1], [2], [3]);
    for (const number of numbers) {
      await cluster.waitForRing([number]);
      await members[number - 1]!.write(`both=${number}&only${number}=yes`);
      await allHave([members[number - 1]!], ["a=new", `both=${number}`, `only${number}=yes`]);
    }
    await lab.heal();
    const merged = ["both=3", "only1=yes", "only2=yes", "only3=yes"];
    await allHave(members, ["a=new", ...merged]);

    await Promise.all(numbers.map((number) => cluster.node(number).kill()));
    // The new instance waits for its daemon, and may write before it has the others' entries.
    await Promise.all([first.replace("SIGKILL").then(() => first.write("a=early")), cluster.startAll()]);
    await allHave(members, ["a=early", ...merged]);
  }));

it("the example of shared state converges after a missed message", () =>
  withCluster(["ts", "ts"], {}, async (cluster) => {
    const host = cluster.lab.host(1);
    await cluster.startAll();
    const old = await startMember(host);
    // The daemon queues both fragments at once. The slow link keeps the second back until the joiner is in the group.
    const sentBytes = async () =>
      Number(/Sent (\d+) bytes/.exec(await tc(host, "-s qdisc show dev eth0"))![1]);
    await tc(host, "qdisc add dev eth0 root tbf rate 4mbit burst 20k limit 2m");
    const long = `long=${"x".repeat(2_090_000)}`;
    await old.write(long);
    await waitFor(async () => (await sentBytes()) > 1_250_000);
    await tc(host, "qdisc change dev eth0 root tbf rate 500kbit burst 20k limit 2m");
    const joiner = await startMember(cluster.lab.host(2));
    await tc(host, "qdisc del dev eth0 root");
    await waitFor(() => expect(joiner.program.errors.lines.join()).toContain("Missed a message from node 1"));
    await allHave([old, joiner], [long]);
  }));
