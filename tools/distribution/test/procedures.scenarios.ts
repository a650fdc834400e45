// Follows the administrators' procedures on newly installed hosts. The commands, the settings and the expected output
// come from the pages' code blocks. procedures/main.ts starts the same hosts for use by hand.
import { waitFor } from "@corosync/lab-process";
import { beforeAll, expect, it, type TestContext } from "vitest";
import { Host, NETWORKS, startSwitches } from "./procedures/host.ts";
import { Image } from "./procedures/image.ts";
import { type Step, section } from "./procedures/page.ts";

const LIMIT_MS = 450_000;
const CLUSTER = "first-cluster.md";
const RESOURCE = "first-resource.md";
const REPLACING = "replacing-a-host.md";
const LINKS = "links.md";
const PENDING_FENCING = "Pending Fencing Actions";

let image: Image;

beforeAll(async () => {
  image = await Image.make();
  return () => image[Symbol.dispose]();
}, 300_000);

/** Replaces the words of a page's example, as a reader with other hosts would. */
function adapt({ commands, output }: Step, words: Readonly<Record<string, string>>): Step {
  const replace = (text: string) =>
    Object.entries(words).reduce((done, [from, to]) => done.replaceAll(from, to), text);
  return { commands: replace(commands), output: output.map(replace) };
}

/** Runs a step, and confirms what the commands ask. @param input for standard input */
async function follow(host: Host, { commands, output }: Step, input = ""): Promise<string> {
  const script = commands
    .replace(/^corosync-cluster (apply|remove|rotate-key)/gm, "$& --yes")
    .replace("editor new.conf\n", "");
  const printed = await host.run(script, input);
  const squeeze = (text: string) => text.trim().replace(/\s+/g, " ");
  for (const line of output) expect(squeeze(printed)).toContain(squeeze(line));
  return printed;
}

/** Repeats a step that only shows something, until it shows what the page says. */
const observe = (host: Host, step: Step) => waitFor(async () => void (await follow(host, step)));
const shows = (host: Host, commands: string, ...output: string[]) => observe(host, { commands, output });
const onAll = (hosts: readonly Host[], action: (host: Host) => Promise<unknown>) =>
  Promise.all(hosts.map(action));
const online = (hosts: readonly Host[]) =>
  `Online: [ ${hosts
    .map(({ name }) => name)
    .toSorted()
    .join(" ")} ]`;
const tokenIn = (printed: string) => /\S+-[\da-f]{32}$/m.exec(printed)![0];

async function edit(host: Host, change: (text: string) => string): Promise<void> {
  await host.run("cat >new.conf", change(await host.run("cat new.conf")));
}

async function openSite({ onTestFinished }: TestContext) {
  const switches = await startSwitches();
  const hosts: Host[] = [];
  onTestFinished(async () => {
    await onAll(hosts, (host) => host.powerOff());
    await switches.end();
  });
  const boot = async (name: string, number: number) => {
    const host = new Host(name, number, image, switches);
    hosts.push(host);
    await host.powerOn();
    return host;
  };
  const bootNode = async (name: string, number: number) => {
    const host = await boot(name, number);
    await host.run(/^apt-get .*/m.exec(section(CLUSTER, "Install").steps[0]!.commands)![0]);
    return host;
  };
  const pingResource = () => waitFor(() => void switches.run(["ping", "-c1", "-W0.2", "192.0.2.100"]));
  return { boot, bootNode, pingResource };
}
type Site = Awaited<ReturnType<typeof openSite>>;

async function formCluster([alpha, ...others]: readonly [Host, ...Host[]]): Promise<void> {
  const [init, join] = section(CLUSTER, "Form the cluster").steps[0]!.commands.split("\n");
  let printed = await alpha.run(init!);
  for (const host of others)
    printed = await host.run(join!.replace("2.2", `2.${host.number}`), tokenIn(printed));
  await follow(alpha, section(CLUSTER, "Check it").steps[0]!);
  await alpha.run("sed 's/^totem {/&\\n\\ttoken: 5000/' /etc/corosync/corosync.conf >new.conf");
  await follow(alpha, section(CLUSTER, "Change the configuration").steps[0]!);
}

/** Follows steps 1 to 4, after which beta has the resource. */
async function runResource(site: Site, hosts: readonly [Host, Host, ...Host[]]): Promise<void> {
  const [alpha, beta] = hosts;
  const [install, list] = section(RESOURCE, "1. Install SBD and Pacemaker").steps;
  await onAll(hosts, (host) => follow(host, install!));
  await observe(alpha, adapt(list!, { "Online: [ alpha beta gamma ]": online(hosts) }));
  await follow(alpha, section(RESOURCE, "2. Turn on fencing").steps[0]!);
  await follow(alpha, section(RESOURCE, "3. Add the resource").steps[0]!);
  await site.pingResource();
  // sbd acts on a loss of quorum only after it has seen the node healthy.
  await shows(alpha, "journalctl --unit sbd", "Servant pcmk is healthy");

  for (const network of NETWORKS.keys()) alpha.setCable(network, false);
  await waitFor(() => alpha.resets > 0);
  expect(await beta.run("ip address")).not.toContain("192.0.2.100");
  await observe(beta, section(RESOURCE, "4. Test the failover").steps[0]!);
  await site.pingResource();
  for (const network of NETWORKS.keys()) alpha.setCable(network, true);
  await shows(alpha, "crm_mon --one-shot; crm_resource --wait", online(hosts), "Started beta");
  expect(hosts.map(({ resets }) => resets)).toEqual(hosts.map((host) => (host === alpha ? 1 : 0)));
}

/** Checks that `work` causes no reset, no fencing, and no start or stop of the resource. */
async function withoutDisturbance(hosts: readonly Host[], work: () => Promise<void>): Promise<void> {
  const events = "Result of (start|stop) operation|Requesting fencing|non-primary";
  const record = () =>
    onAll(hosts, async (host) => [host.resets, await host.run(`journalctl | grep -E '${events}' || true`)]);
  const before = await record();
  expect(before.join()).toContain("Result of start operation for shop-ip");
  await work();
  await hosts[0]!.run("crm_resource --wait");
  expect(await record()).toEqual(before);
}

/** Follows steps 2 to 5 of the replacement, with `host` in the place of the page's gamma. */
async function joinReplacement(
  others: readonly [Host, ...Host[]],
  host: Host,
  links = ["192.0.2"],
): Promise<void> {
  const all = [...others, host];
  const words = {
    "--link 192.0.2.3": links.map((network) => `--link ${network}.${host.number}`).join(" "),
    "alpha, beta, gamma": all.map(({ name }) => name).join(", "),
    "Online: [ alpha beta gamma ]": online(all),
    "node gamma": `node ${host.name}`,
  };
  const [invite, join] = section(REPLACING, "2. Join the new host").steps;
  const joined = await follow(host, adapt(join!, words), tokenIn(await follow(others[0], invite!)));
  if (joined.includes("quorum device"))
    await follow(host, section(REPLACING, "3. Start the quorum device").steps[0]!);
  const [install, check] = section(REPLACING, "4. Start Pacemaker").steps;
  await follow(host, install!);
  await observe(host, adapt(check!, words));
  await follow(host, section(REPLACING, "5. Change the key").steps[0]!);
  expect(host.resets).toBe(0);
}

/** Gives every node the address that the page's settings give to alpha for `link`. */
async function addLink(hosts: readonly [Host, ...Host[]], link: number, settings: string): Promise<void> {
  const [alpha] = hosts;
  const [copy, apply] = section(LINKS, "Add a link").steps;
  const line = new RegExp(`(ring${link}_addr: .*)1\n`).exec(settings)![1];
  await follow(alpha, copy!);
  await edit(alpha, (text) => text.replace(/ring\d_addr: .*\.(\d+)\n/g, `$&\t\t${line}$1\n`));
  await follow(alpha, apply!);
  for (const host of hosts)
    await waitFor(async () => expect(await host.run("corosync-cfgtool -s")).not.toContain("disconnected"));
}

/** Waits until a link carries the ring's messages, as opposed to pings. */
async function carriesMessages(alpha: Host, link: number): Promise<void> {
  const sent = async () => {
    const printed = await alpha.run(
      `corosync-cmapctl -m stats -g stats.knet.node2.link${link}.tx_data_packets`,
    );
    return Number(printed.split("=")[1]);
  };
  const before = await sent();
  await waitFor(async () => (await sent()) > before + 5);
}

it.concurrent("three nodes run a resource, replace a host, and add and move a link", {
  timeout: LIMIT_MS,
}, async (context) => {
  const site = await openSite(context);
  const hosts = await Promise.all([
    site.bootNode("alpha", 1),
    site.bootNode("beta", 2),
    site.bootNode("gamma", 3),
  ]);
  const [alpha, beta] = hosts;
  await formCluster(hosts);
  await runResource(site, hosts);

  const [check, confirm] = section(REPLACING, "1. Check the remaining nodes").steps;
  const loseGamma = async () => {
    await hosts[2].powerOff();
    await shows(alpha, "crm_mon --one-shot", "gamma: UNCLEAN", PENDING_FENCING);
    await follow(alpha, confirm!);
    await waitFor(async () => expect(await follow(alpha, check!)).not.toContain(PENDING_FENCING));
  };
  await loseGamma();
  await withoutDisturbance([alpha, beta], async () => {
    hosts[2] = await site.bootNode("gamma", 3);
    await joinReplacement([alpha, beta], hosts[2]);
  });
  expect(await hosts[2].run("crm_node --cluster-id")).toBe("3\n");

  await withoutDisturbance(hosts, async () => {
    const add = section(LINKS, "Add a link");
    await addLink(hosts, 1, add.settings[0]!);
    await observe(alpha, add.steps[2]!);
    alpha.setCable(0, false);
    await carriesMessages(alpha, 1);
    alpha.setCable(0, true);

    const move = section(LINKS, "Move a link to other addresses");
    await follow(alpha, move.steps[0]!);
    alpha.setCable(0, false);
    await addLink(hosts, 0, move.settings[0]!);
    await observe(alpha, move.steps[1]!);
    await carriesMessages(alpha, 0);
    await shows(beta, "corosync-cfgtool -s", "LINK ID 0 udp addr = 203.0.113.2");
  });

  await loseGamma();
  await withoutDisturbance([alpha, beta], async () => {
    const [remove, forget] = section(REPLACING, "A host with another name or address").steps;
    await follow(alpha, remove!);
    // The page says to repeat this step: crm_node 2.1.5 can disconnect before the controller has read its request.
    await waitFor(async () => expect(await follow(alpha, forget!)).not.toContain("gamma"));
    await joinReplacement([alpha, beta], await site.bootNode("delta", 4), ["203.0.113", "198.51.100"]);
  });
  expect(await alpha.run("cibadmin --query --scope nodes")).not.toContain("gamma");
  await site.pingResource();
});

it.concurrent("two nodes with a quorum device run a resource, and replace the host that had it", {
  timeout: LIMIT_MS,
}, async (context) => {
  const site = await openSite(context);
  const [alpha, beta, server] = await Promise.all([
    site.bootNode("alpha", 1),
    site.bootNode("beta", 2),
    site.boot("server", 9),
  ]);
  await formCluster([alpha, beta]);

  const { steps, settings } = section(RESOURCE, "Two nodes: add a quorum device");
  const [installServer, installDevice, certify, apply, start, votes] = steps;
  await follow(server, installServer!);
  await onAll([alpha, beta], (host) => follow(host, installDevice!));
  await follow(alpha, certify!);
  await edit(alpha, (text) => text.replace(/^quorum \{.*?^\}\n/ms, settings[0]!));
  await follow(alpha, apply!);
  await onAll([alpha, beta], (host) => follow(host, start!));
  await onAll([alpha, beta], (host) => observe(host, votes!));
  await runResource(site, [alpha, beta]);

  await beta.powerOff();
  await observe(
    alpha,
    adapt(section(REPLACING, "1. Check the remaining nodes").steps[0]!, { gamma: "beta" }),
  );
  await shows(alpha, "crm_mon --one-shot", "Started alpha");
  await site.pingResource();
  await withoutDisturbance([alpha], async () => {
    const replacement = await site.bootNode("beta", 2);
    await joinReplacement([alpha], replacement);
    await observe(replacement, votes!);
  });
  expect(alpha.resets).toBe(1);
});
