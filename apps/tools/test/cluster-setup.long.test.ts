import { execSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { addNode, listNodes, type NewNode, removeNode, setValue } from "@corosync/config";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { runCluster } from "../src/cluster/corosync-cluster.ts";
import { withHostLock } from "../src/cluster/host.ts";
import { initCluster } from "../src/cluster/init.ts";
import { Invitation, type InvitationOptions } from "../src/cluster/invitation.ts";
import { invitationText } from "../src/cluster/invite.ts";
import { checkBeforeToken, joinCluster } from "../src/cluster/join.ts";
import { connectToInviter, JoinConnection } from "../src/cluster/join-connection.ts";
import { memberNames } from "../src/cluster/local-daemon.ts";
import { nodeFromOptions } from "../src/cluster/new-node.ts";
import { summarize } from "../src/cluster/node-files.ts";
import { reportSetup } from "../src/cluster/setup.ts";
import { formatToken, newSecret, parseToken, type Token } from "../src/cluster/token.ts";
import { FakeHost, fakeHosts } from "./fake-hosts.ts";
import { checkLine } from "./json-lines.ts";

const disk = vi.hoisted(() => ({ onStep: (): void => undefined }));
vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  const stepped = (["linkSync", "renameSync", "rmSync", "writeFileSync"] as const).map((name) => [
    name,
    (...args: unknown[]) => {
      disk.onStep();
      return Reflect.apply(fs[name], fs, args);
    },
  ]);
  return { ...fs, ...Object.fromEntries(stepped), fsyncSync: () => disk.onStep() };
});
afterEach(() => {
  disk.onStep = () => undefined;
  vi.restoreAllMocks();
});

const EXAMPLE = readFileSync(
  new URL("../../../tools/distribution/files/deployment/corosync.conf.example", import.meta.url),
  "utf8",
);

const HOUR_MS = 3_600_000;

const nodeOf = ({ name, addresses }: FakeHost): NewNode => ({ name, addresses });
const init = (host: FakeHost, name = "shop", force = false) =>
  initCluster(host, name, nodeOf(host), { force });
const join = (host: FakeHost, token: Token, node: Partial<NewNode> = {}, force = false) =>
  joinCluster(host, token, { ...nodeOf(host), ...node }, { force, memberTimeoutMs: 0 });
const listed = (host: FakeHost) => summarize(host.text).nodes.map(({ name }) => name);
const members = async (host: FakeHost) => memberNames(await host.status());

async function invite(host: FakeHost, options: Partial<InvitationOptions> = {}) {
  const lines: string[] = [];
  const defaults = { ports: [0], ttlMs: 60_000, memberTimeoutMs: 0, log: (line: string) => lines.push(line) };
  const invitation = await Invitation.open(host, { ...defaults, ...options });
  const ended = invitation.serve();
  const close = () => {
    invitation.close();
    return ended;
  };
  onTestFinished(close);
  return { token: invitation.token, warning: invitation.warning, ended, close, lines };
}

/** Returns a cluster of alpha alone, two empty hosts, and an invitation. */
async function invitedHosts() {
  const [alpha, beta, gamma] = fakeHosts();
  await init(alpha);
  return { alpha, beta, gamma, ...(await invite(alpha)) };
}

async function installExample(host: FakeHost): Promise<void> {
  writeFileSync(host.files.configFile, EXAMPLE);
  await host.restart();
}

describe("init", () => {
  it("writes an encrypted configuration and a private key, and changes nothing the second time", async () => {
    const [alpha] = fakeHosts();
    expect(await init(alpha)).toMatchObject({
      changed: true,
      members: ["alpha"],
      quorate: true,
      backups: [],
    });
    expect(alpha.text).toMatch(/config_version: 1\n.*crypto_cipher: aes256/s);
    expect(statSync(alpha.files.keyFile).mode & 0o777).toBe(0o400);
    const { loaded } = alpha;
    expect(await init(alpha)).toMatchObject({ changed: false });
    expect(alpha.loaded).toBe(loaded);
  });

  it("gives each cluster its own uuid, which a joining host gets too", async () => {
    const { alpha, beta, gamma, token } = await invitedHosts();
    const uuidOf = ({ text }: FakeHost) => summarize(text).settings.string("totem.cluster_uuid");
    const uuid = uuidOf(alpha);
    await init(gamma);
    await join(beta, token);
    expect(uuid).toMatch(/^[0-9a-f]{32}$/);
    expect([uuidOf(alpha), uuidOf(beta)]).toEqual([uuid, uuid]);
    expect(uuidOf(gamma)).not.toBe(uuid);
  });

  it("turns on early exclusion with --fast-failover only, and does not ignore the option on a second run", async () => {
    const [alpha, beta] = fakeHosts();
    const fast = (host: FakeHost) =>
      initCluster(host, "shop", nodeOf(host), { force: false, fastFailover: true });
    await fast(alpha);
    expect(alpha.files.readConfiguration()?.settings.string("totem.trust_port_unreachable")).toBe("yes");
    expect(await fast(alpha)).toMatchObject({ changed: false });
    await init(beta);
    expect(beta.text).not.toContain("trust_port_unreachable");
    await expect(fast(beta)).rejects.toThrow("already exists without --fast-failover");
  });

  it("replaces the package's example, but not once it was edited, and keeps an existing key", async () => {
    const [alpha, beta] = fakeHosts();
    await installExample(alpha);
    writeFileSync(alpha.files.keyFile, "k".repeat(128));
    const { backups } = await init(alpha);
    expect(backups.map((file) => readFileSync(file, "utf8"))).toEqual([EXAMPLE]);
    expect(alpha.files.readKey()?.toString()).toBe("k".repeat(128));
    writeFileSync(beta.files.configFile, EXAMPLE.replace("version: 2", "version: 2\n token: 5000"));
    await expect(init(beta)).rejects.toThrow("already exists. Add --force");
  });

  it("replaces file and key with --force, but not on a member of a running cluster", async () => {
    const { alpha, beta, gamma, token } = await invitedHosts();
    await init(gamma, "old");
    const before = [gamma.files.readKey(), Buffer.from(gamma.text)];
    expect((await init(gamma, "new", true)).backups.map((file) => readFileSync(file))).toEqual(before);
    await join(beta, token);
    await expect(init(alpha, "new", true)).rejects.toThrow('run "corosync-cluster remove alpha"');
  });

  it("leaves no files when the daemon does not start", async () => {
    const [alpha] = fakeHosts();
    alpha.failsToStart = true;
    await expect(init(alpha)).rejects.toThrow(
      "The daemon has failed.\nThis host's files and daemon were restored to their previous state.",
    );
    expect(readdirSync(alpha.configDirectory)).toEqual([]);
  });
});

describe("join", () => {
  it("says that corosync-qdevice must be started if the cluster has a quorum device", async () => {
    const { alpha, beta, gamma, token } = await invitedHosts();
    const printed = async (host: FakeHost, invited: Token) => {
      let text = "";
      const print = (part: string | Uint8Array) => {
        text += part;
      };
      const streams = { stdout: print, stderr: print, waitFor: () => undefined };
      await reportSetup(await join(host, invited), { json: false, invite: false }, streams);
      return text;
    };
    expect(await printed(beta, token)).not.toContain("qdevice");
    await alpha.change({ edit: (text) => text.replace("quorum {", "quorum {\ndevice {\nmodel: net\n}") });
    expect(await printed(gamma, (await invite(alpha)).token)).toContain("corosync-qdevice must be started");
  });

  it("grows a cluster to two and three nodes, with two_node only in between", async () => {
    const { alpha, beta, gamma, token, lines } = await invitedHosts();
    await installExample(beta);
    expect(await join(beta, token)).toMatchObject({ changed: true, members: ["alpha", "beta"] });
    expect(alpha.text).toContain("two_node: 1");
    await join(gamma, (await invite(beta)).token);
    expect(alpha.text).not.toContain("two_node");
    expect([gamma.text, gamma.files.readKey(), gamma.isEnabled]).toEqual([
      alpha.text,
      alpha.files.readKey(),
      true,
    ]);
    expect(lines.join()).toContain("Sending the cluster's key to beta (127.0.0.2)");
    expect(lines.join()).not.toContain(token.secret.toString("hex"));
  });

  it("waits for the votes to be counted, which takes seconds on a network with loss", async () => {
    const { beta, token } = await invitedHosts();
    let nowMs = 0;
    vi.spyOn(performance, "now").mockImplementation(() => nowMs);
    const status = beta.status.bind(beta);
    vi.spyOn(beta, "status").mockImplementation(async () => {
      const current = await status();
      nowMs += 2000;
      return current && { ...current, quorate: nowMs > 10_000 };
    });
    expect(await joinCluster(beta, token, nodeOf(beta), { force: false })).toMatchObject({ quorate: true });
  });

  it("serves one host, for which a second run changes nothing", async () => {
    const { beta, gamma, token } = await invitedHosts();
    await join(beta, token);
    await expect(join(gamma, token)).rejects.toThrow("The token has been used");
    expect(await join(beta, token)).toMatchObject({ changed: false });
  });

  it("admits one of two hosts that use a token at once", async () => {
    const { alpha, beta, gamma, token } = await invitedHosts();
    const results = await Promise.allSettled([join(beta, token), join(gamma, token)]);
    expect(results.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    expect(listed(alpha)).toHaveLength(2);
    expect([beta, gamma].filter(({ files }) => files.readKey() !== null)).toHaveLength(1);
  });

  it("admits two hosts that use two tokens at once", async () => {
    const { alpha, beta, gamma } = await invitedHosts();
    const patient = { memberTimeoutMs: 30_000 };
    const [first, second] = [await invite(alpha, patient), await invite(alpha, patient)];
    await Promise.all([join(beta, first.token), join(gamma, second.token)]);
    expect((await members(alpha)).sort()).toEqual(["alpha", "beta", "gamma"]);
  });

  it("closes the port when the token expires", async () => {
    const { alpha, beta } = await invitedHosts();
    const { token, ended } = await invite(alpha, { ttlMs: 1 });
    await ended;
    await expect(connectToInviter(token)).rejects.toThrow("ECONNREFUSED");
    await expect(join(beta, token)).rejects.toThrow("The token has been used or cancelled, or has expired");
  });

  it("does not take a mistyped token for an expired one on a host whose clock is ahead", async () => {
    const { beta, token } = await invitedHosts();
    vi.spyOn(Date, "now").mockReturnValue(Date.now() + HOUR_MS);
    await expect(join(beta, { ...token, secret: newSecret() })).rejects.toThrow("is mistyped");
  });

  it("refuses a token that has outlived its time or the key", async () => {
    const { alpha, beta, token } = await invitedHosts();
    const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() + HOUR_MS);
    await expect(join(beta, token)).rejects.toThrow("The invitation token has expired.");
    clock.mockRestore();
    await init(alpha, "other", true);
    await expect(join(beta, token)).rejects.toThrow(
      "The cluster's key has changed since the invitation token was created.",
    );
  });

  it("says what is wrong with a request, and keeps the token and the cluster as they were", async () => {
    const { alpha, beta, gamma, token } = await invitedHosts();
    const before = alpha.text;
    const refusals: [Partial<NewNode>, string][] = [
      [
        { name: "alpha" },
        'at 127.0.0.1. If this host replaces that node, first run "corosync-cluster remove alpha"',
      ],
      [{ addresses: ["127.0.0.1"] }, "127.0.0.1 already belongs to node alpha"],
      [{ addresses: ["127.0.0.2", "127.0.1.2"] }, "one address for each link"],
      [{ addresses: ["fd00::2"] }, "Link 0 uses IPv4"],
      [{ name: "x\n}" }, "The join request is not valid"],
    ];
    for (const [node, reason] of refusals) await expect(join(beta, token, node)).rejects.toThrow(reason);
    await expect(join(beta, { ...token, secret: newSecret() })).rejects.toThrow(
      "does not match the invitation",
    );
    const clone = new FakeHost("alpha.example.org", ["127.0.0.2"], []);
    await expect(join(clone, token, { name: "beta" })).rejects.toThrow(
      "would wrongly identify itself as node alpha",
    );
    alpha.copyTo = ["old"];
    await expect(join(beta, token)).rejects.toThrow("must be copied by hand to old");
    alpha.copyTo = [];
    alpha.hazards = ["The file has been edited on alpha."];
    await expect(join(beta, token)).rejects.toThrow("has been edited on alpha");
    alpha.hazards = [];
    expect([alpha.text, readdirSync(beta.configDirectory)]).toEqual([before, []]);
    await join(gamma, token);
  });

  it("replaces another cluster's file or key only with --force", async () => {
    const { beta, gamma, token } = await invitedHosts();
    writeFileSync(gamma.files.keyFile, "k".repeat(128));
    await expect(join(gamma, token)).rejects.toThrow("has an authkey that differs from the cluster's key");
    await init(beta);
    await expect(join(beta, token)).rejects.toThrow("already exists");
    expect((await join(beta, token, {}, true)).backups).toHaveLength(2);
  });

  it.each([
    ["failsToStart", "The daemon has failed."],
    ["isFirewalled", "Open the cluster's UDP ports"],
  ] as const)(
    "is undone on both sides if the host %s, and only that host may retry",
    async (fault, reason) => {
      const { alpha, beta, gamma, token } = await invitedHosts();
      beta[fault] = true;
      await expect(join(beta, token)).rejects.toThrow(reason);
      expect([listed(alpha), readdirSync(beta.configDirectory), beta.loaded]).toEqual([["alpha"], [], null]);
      expect(alpha.text).not.toContain("two_node");
      await expect(join(gamma, token)).rejects.toThrow(
        "The invitation token was already used by beta (127.0.0.2)",
      );
      beta[fault] = false;
      await join(beta, token);
    },
  );

  it("is refused if the cluster would lose quorum, but a reinstalled node can return", async () => {
    const { alpha, beta, gamma, token } = await invitedHosts();
    await join(beta, token);
    await beta.stop();
    const next = await invite(alpha);
    await expect(join(gamma, next.token)).rejects.toThrow("Quorum would be lost.\nStart or remove the nodes");
    const before = alpha.text;
    for (const file of [beta.files.configFile, beta.files.keyFile]) rmSync(file);
    expect((await join(beta, next.token)).members).toEqual(["alpha", "beta"]);
    expect(alpha.text).toBe(before);
  });

  it("refuses a wrong request at once while another host is joining", async () => {
    const { alpha, beta } = await invitedHosts();
    const { token } = await invite(alpha, { memberTimeoutMs: HOUR_MS });
    await alpha.change({ edit: (text) => addNode(text, { name: "slow", addresses: ["127.0.0.9"] }) });
    await expect(join(beta, token, { addresses: ["127.0.0.2", "127.0.1.2"] })).rejects.toThrow(
      "one address for each link",
    );
    await expect(join(beta, token, { name: "alpha" })).rejects.toThrow("remove alpha");
    await expect(join(beta, token, { nodeId: 1 })).rejects.toThrow("id 1");
  });

  it("does not wait for a newest node that has failed, and warns that only that node can join", async () => {
    const { alpha, beta, gamma, token, warning } = await invitedHosts();
    await join(beta, token);
    await beta.stop();
    const next = await invite(alpha, { memberTimeoutMs: HOUR_MS });
    expect(warning).toBeNull();
    expect(next.warning).toMatch(/only beta can use this token.*Quorum would be lost/s);
    await expect(join(gamma, next.token)).rejects.toThrow("Quorum would be lost");
  });

  it("is not offered by a cluster that would refuse every host", async () => {
    const { alpha, beta, token } = await invitedHosts();
    alpha.hazards = ["The file has been edited on alpha."];
    await expect(invite(alpha)).rejects.toThrow(/No host can join.*has been edited on alpha/s);
    alpha.hazards = [];
    await join(beta, token);
    await beta.stop();
    alpha.copyTo = ["old"];
    await expect(invite(alpha)).rejects.toThrow(/No host can join.*copied by hand to old/s);
  });

  it("checks the host before it asks for a token, unless the host may have joined before", async () => {
    const { alpha, beta, gamma, token } = await invitedHosts();
    await join(beta, token);
    await checkBeforeToken(beta, nodeOf(beta), false);
    await init(gamma);
    await expect(checkBeforeToken(gamma, nodeOf(gamma), false)).rejects.toThrow("already exists");
    await checkBeforeToken(gamma, nodeOf(gamma), true);
    await expect(checkBeforeToken(alpha, nodeOf(gamma), true)).rejects.toThrow("of the running cluster");
  });

  it("is not offered by a cluster without encryption", async () => {
    const { alpha } = await invitedHosts();
    writeFileSync(alpha.files.configFile, alpha.text.replace("aes256", "none"));
    await expect(invite(alpha)).rejects.toThrow("only a cluster that is encrypted");
  });
});

describe("Pacemaker's configuration", () => {
  const cibOf = (...names: string[]) =>
    `<cib><nodes>${names.map((name) => `<node uname="${name}"/>`).join("")}</nodes><node_state /></cib>`;
  function writeCib({ pacemaker }: FakeHost, files: Record<string, string>): void {
    mkdirSync(pacemaker.cibDirectory, { recursive: true });
    for (const [name, text] of Object.entries(files))
      writeFileSync(`${pacemaker.cibDirectory}/${name}`, text);
  }
  const filesIn = (directory: string) =>
    Object.fromEntries(
      readdirSync(directory).map((name) => [name, readFileSync(`${directory}/${name}`, "utf8")]),
    );
  /** Returns a function that runs the commands in the message of a refusal. */
  async function adviceOf(setup: Promise<unknown>) {
    const message = await setup.then(String, String);
    expect(message).toMatch(/Nothing was changed, because .*Pacemaker/);
    return () => execSync(message.match(/^ {4}.*/gm)!.join("\n"), { stdio: "ignore" });
  }

  it.each([
    { "cib.xml": cibOf("beta"), "cib.xml.sig": "1", "cib-1.raw": "2", "cib-1.raw.sig": "3", "cib.last": "2" },
    { "cib-7.raw": cibOf("beta") },
  ])(
    "keeps a host from joining, even by force, until the printed commands have moved it: %#",
    async (files) => {
      const { alpha, beta, token, lines } = await invitedHosts();
      const before = alpha.text;
      writeCib(beta, files);
      const follow = await adviceOf(join(beta, token, {}, true));
      expect([alpha.text, lines, readdirSync(beta.configDirectory)]).toEqual([before, [], ["cib"]]);
      follow();
      // Neither the same commands nor the next ones overwrite the first copy.
      writeCib(beta, { "cib.xml": "new" });
      expect(follow).toThrow();
      (await adviceOf(join(beta, token)))();
      const { cibDirectory } = beta.pacemaker;
      const directories = [cibDirectory, `${cibDirectory}.saved.1`, `${cibDirectory}.saved.2`];
      expect(directories.map(filesIn)).toEqual([{}, files, { "cib.xml": "new" }]);
      await join(beta, token);
    },
  );

  it("keeps a host from joining while Pacemaker is running, before it has written a file", async () => {
    const { beta, token } = await invitedHosts();
    beta.runsPacemaker = true;
    await expect(join(beta, token, {}, true)).rejects.toThrow(/Pacemaker is running.*to stop Pacemaker/s);
  });

  it("does not disturb a second init or join on a member", async () => {
    const { alpha, beta, token } = await invitedHosts();
    await join(beta, token);
    for (const host of [alpha, beta]) {
      writeCib(host, { "cib.xml": cibOf("alpha", "beta") });
      host.runsPacemaker = true;
    }
    expect([await init(alpha), await join(beta, token)]).toMatchObject([
      { changed: false },
      { changed: false },
    ]);
  });

  it("keeps a host that was removed while it was down from joining again, and from founding a cluster", async () => {
    const { alpha, beta, token } = await invitedHosts();
    await join(beta, token);
    writeCib(beta, { "cib.xml": cibOf("alpha", "beta") });
    await beta.stop();
    await alpha.change({ edit: (text) => removeNode(text, "beta"), force: true });
    await adviceOf(join(beta, (await invite(alpha)).token));
    (await adviceOf(init(beta, "other", true)))();
    expect(await init(beta, "other", true)).toMatchObject({ changed: true });
  });

  it("stays for init if it knows no other node", async () => {
    const [alpha] = fakeHosts();
    writeCib(alpha, { "cib.xml": cibOf("node1"), "cib-1.raw": cibOf("node1", "node2") });
    alpha.runsPacemaker = true;
    expect(await init(alpha)).toMatchObject({ changed: true });
  });
});

describe("Pacemaker's fencing", () => {
  /** What stonith_admin 2.1.5 prints when an administrator has confirmed that the target of an action is off. */
  const history = (target: string, status: string) => async () =>
    `<pacemaker-result api-version="2.25" request="stonith_admin --history * --verbose --output-as xml">
  <list name="fencing history" count="2">
    <fence_event action="reboot" target="${target}" client="pacemaker-controld.20359" origin="alpha" status="${status}" extended-status="1"/>
    <fence_event action="off" target="${target}" client="stonith_admin.20704" origin="alpha" status="success" delegate="a human" completed="2027-01-09 12:31:20Z"/>
  </list>
  <status code="0" message="OK"/>
</pacemaker-result>`;

  it.each([
    ["is pending for its name", history("beta", "pending"), /still fencing beta, .* Wait until/],
    ["is pending for an absent node", history("delta", "pending"), /still fencing delta, .* Wait until/],
    ["cannot be checked", () => Promise.reject(new Error("of this")), /cannot check .* because of this/],
  ])("refuses a host while it %s, and the token stays valid", async (_title, fencingHistory, message) => {
    const { alpha, beta, token } = await invitedHosts();
    const before = alpha.text;
    alpha.pacemaker.fencingHistory = fencingHistory;
    await expect(join(beta, token)).rejects.toThrow(message);
    expect([alpha.text, readdirSync(beta.configDirectory)]).toEqual([before, []]);
    alpha.pacemaker.fencingHistory = history("beta", "failed");
    expect(await join(beta, token)).toMatchObject({ members: ["alpha", "beta"] });
  });

  it("does not delay a join if its target is a member", async () => {
    const { alpha, beta, token } = await invitedHosts();
    alpha.pacemaker.fencingHistory = history("Alpha", "pending");
    expect(await join(beta, token)).toMatchObject({ members: ["alpha", "beta"] });
  });
});

describe("the id of a joining host", () => {
  const ids = ({ text }: FakeHost) => listNodes(text).map(({ nodeId }) => nodeId);
  async function withoutBeta() {
    const hosts = await invitedHosts();
    await join(hosts.beta, hosts.token);
    await hosts.beta.stop();
    await hosts.alpha.change({ edit: (text) => removeNode(text, "beta"), force: true });
    await hosts.alpha.restart();
    return { ...hosts, ...(await invite(hosts.alpha)) };
  }

  it("is not that of a removed node", async () => {
    const { gamma, token } = await withoutBeta();
    await join(gamma, token);
    expect(ids(gamma)).toEqual([1, 3]);
  });

  it("is the one that the administrator asks for, unless that is in use or the node has another", async () => {
    const { alpha, gamma, token } = await withoutBeta();
    await expect(join(gamma, token, { nodeId: 1 })).rejects.toThrow("already belongs to node alpha");
    await join(gamma, token, { nodeId: 2 });
    expect(ids(gamma)).toEqual([1, 2]);
    await expect(join(gamma, token, { nodeId: 5 })).rejects.toThrow("lists it with the id 2");
    await gamma.stop();
    const next = await invite(alpha);
    await expect(join(gamma, next.token, { nodeId: 5 })).rejects.toThrow("lists it with the id 2");
    expect(next.lines.join()).not.toContain("Sending the cluster's key");
  });
});

describe("system.accept_remote_config", () => {
  const KEY = "system.accept_remote_config";

  it("is written by init and join", async () => {
    const { alpha, beta, token } = await invitedHosts();
    await join(beta, token);
    expect([alpha, beta].map(({ text }) => summarize(text).settings.string(KEY))).toEqual(["yes", "yes"]);
  });

  it("is needed for an invitation, and still when a host joins", async () => {
    const { alpha, beta, token } = await invitedHosts();
    await installExample(beta);
    const { loaded } = beta;
    await alpha.change({ edit: (text) => setValue(text, KEY, null) });
    await expect(invite(alpha)).rejects.toThrow(`${KEY} is not enabled on alpha`);
    await expect(join(beta, token)).rejects.toThrow(`${KEY} is not enabled on alpha`);
    expect([listed(alpha), beta.text]).toEqual([["alpha"], EXAMPLE]);
    expect(beta.loaded).toBe(loaded);
  });
});

describe("a command that is killed before any one of its steps", () => {
  /**
   * Lets a process take so many steps. Each further one throws, so that it cannot clean up either. Steps are changes to
   * files and daemons, and the sending of the given types of messages.
   */
  function killAfter(steps: number, host: FakeHost, types: readonly string[], onKill = () => {}) {
    let left = steps;
    const step = () => {
      if (left-- > 0) return;
      onKill();
      throw new Error("killed");
    };
    const { send } = JoinConnection.prototype;
    const spy = vi.spyOn(JoinConnection.prototype, "send");
    spy.mockImplementation(function (this: JoinConnection, message) {
      if (types.includes(String(message["type"])) && left-- <= 0) {
        onKill();
        this.close();
      } else send.call(this, message);
    });
    host.onStep = step;
    if (!types.includes("files")) disk.onStep = step;
    return function wasKilled() {
      host.onStep = disk.onStep = () => undefined;
      spy.mockRestore();
      return left < 0;
    };
  }

  /** Repeats a scenario with one more step each time, until the command is not killed. Returns its number of steps. */
  async function atEveryStep(scenario: (steps: number) => Promise<boolean>): Promise<number> {
    let steps = 0;
    while (await scenario(steps)) steps++;
    return steps;
  }

  function expectUsableFiles(host: FakeHost): void {
    if (host.text !== EXAMPLE) expect(host.files.readKey()).toHaveLength(256);
    const copies = readdirSync(host.configDirectory).map((name) => `${host.configDirectory}/${name}`);
    expect(copies.map((file) => readFileSync(file, "utf8"))).toContain(EXAMPLE);
  }

  it("init: is completed by a second run", async () => {
    const count = await atEveryStep(async (steps) => {
      const [alpha] = fakeHosts();
      await installExample(alpha);
      const wasKilled = killAfter(steps, alpha, []);
      await init(alpha).catch(() => undefined);
      const killed = wasKilled();
      expectUsableFiles(alpha);
      expect(await init(alpha)).toMatchObject({ cluster: "shop", members: ["alpha"], quorate: true });
      expect(alpha.loaded).toEqual({ text: alpha.text, key: alpha.files.readKey()?.toString("hex") });
      return killed;
    });
    expect(count).toBeGreaterThan(10);
  });

  it("join: leaves no absent node in the cluster, and is completed by a second run", async () => {
    const count = await atEveryStep(async (steps) => {
      const { alpha, beta, token } = await invitedHosts();
      await installExample(beta);
      const wasKilled = killAfter(steps, beta, ["request", "started"]);
      await join(beta, token).catch(() => undefined);
      const killed = wasKilled();
      expectUsableFiles(beta);
      // The invitation turns to the next connection, or closes, only when it has dealt with the interrupted join.
      await join(beta, token, { name: "not valid" }, true).catch(() => undefined);
      expect(listed(alpha)).toEqual(await members(alpha));
      expect(await join(beta, token)).toMatchObject({ members: ["alpha", "beta"], quorate: true });
      expect(beta.isEnabled).toBe(true);
      return killed;
    });
    expect(count).toBeGreaterThan(12);
  });

  it("the invitation: leaves the cluster quorate, and the host can join with a new token", async () => {
    const count = await atEveryStep(async (steps) => {
      const { alpha, beta, gamma, token } = await invitedHosts();
      await join(beta, token);
      const invitation = await invite(alpha);
      const wasKilled = killAfter(steps, alpha, ["files", "joined", "refused"], invitation.close);
      const hasJoined = await join(gamma, invitation.token).then(Boolean, () => false);
      await invitation.ended;
      const killed = wasKilled();
      expect(await alpha.status()).toMatchObject({ quorate: true });
      expect(existsSync(gamma.files.keyFile)).toBe(hasJoined);
      expect((await join(gamma, (await invite(beta)).token)).members).toEqual(["alpha", "beta", "gamma"]);
      return killed;
    });
    expect(count).toBeGreaterThan(3);
  });
});

describe("the command line", () => {
  const host = { name: "alpha", addresses: ["127.0.0.1", "192.0.2.1", "fd00::1", "fe80::1"] };

  it("takes the host name and normalizes addresses", () => {
    const addresses = ["192.0.2.1", "fd00::1"];
    expect(nodeFromOptions({ link: ["192.0.2.1", "FD00:0::1"] }, host)).toEqual({ name: "alpha", addresses });
  });

  it.each([
    [[], "Give this host's address with --link. The usable addresses of this host are: 192.0.2.1, fd00::1."],
    [["192.0.2.2"], "192.0.2.2 is not an address of this host"],
    [["127.0.0.1"], "Other hosts cannot use 127.0.0.1"],
    [["alpha"], "must be an IP address"],
    [["fd00::1", "fd00::1"], "must have a different address"],
  ])("refuses the links %j", (link, reason) => {
    expect(() => nodeFromOptions({ link }, host)).toThrow(reason);
  });

  it("reads the tokens that it prints, and no part of one", () => {
    const token = { address: "fd00::1", port: 5405, secret: newSecret() };
    const text = formatToken(token);
    expect(parseToken(`${text}\r\n`)).toEqual(token);
    expect([parseToken(text.slice(0, -1)), parseToken(text.slice(6)), parseToken("")]).toEqual([
      null,
      null,
      null,
    ]);
  });

  it("prints the token apart from the command for the next host", () => {
    const text = invitationText({
      token: "TOKEN",
      expires: "2030-01-01",
      address: "",
      port: 5405,
      linkCount: 1,
    });
    expect(text.match(/(?<=^ {4}).*/gm)).toEqual(["corosync-cluster join --link ADDRESS", "TOKEN"]);
  });

  it("reports a wrong subcommand as JSON, without repeating what may be a token", async () => {
    const output = { stdout: vi.fn(), stderr: vi.fn(), waitFor: vi.fn() };
    expect(await runCluster(["secret", "--json"], output)).toBe(2);
    checkLine("corosync-cluster", output.stdout.mock.calls.join());
    expect([...output.stdout.mock.calls, ...output.stderr.mock.calls].join()).not.toContain("secret");
  });

  it.runIf(process.platform === "linux")("runs one command at a time on a host", async () => {
    const [{ configDirectory }] = fakeHosts();
    const events: string[] = [];
    const action = async () => {
      events.push("begin");
      // biome-ignore lint/plugin: gives the second command time to begin, if the lock lets it
      await sleep(50);
      events.push("end");
    };
    await Promise.all([withHostLock(action, configDirectory), withHostLock(action, configDirectory)]);
    expect(events).toEqual(["begin", "end", "begin", "end"]);
  });
});
