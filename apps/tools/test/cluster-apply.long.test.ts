import { randomBytes, randomInt } from "node:crypto";
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { type Cluster, connect } from "@corosync/client";
import { addNode, listNodes, setValue } from "@corosync/config";
import { configVersion, withConfigVersion } from "@corosync/config/internal";
import { authkeyFromBytes, createEnvelope } from "@corosync/crypto";
import { fillSystemRandom } from "@corosync/crypto/internal";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished } from "vitest";
import { apply } from "../src/cluster/apply.ts";
import type { ChangeContext, ChangeFlags } from "../src/cluster/change-command.ts";
import { changeConfiguration } from "../src/cluster/change-configuration.ts";
import { remove } from "../src/cluster/remove.ts";
import { rotateKey } from "../src/cluster/rotate-key.ts";
import { checkLine } from "./json-lines.ts";

const DAEMON = join(import.meta.dirname, "../../corosync/bin/corosync.js");
const FLAGS: ChangeFlags = { yes: true, force: false, dryRun: false, json: false };

/** Starts a daemon that is the only node of its cluster. Its corosync.conf is a link into the folder `real`. */
async function start(
  crypto = "crypto_cipher: aes256\ncrypto_hash: sha256",
  env = process.env,
  transport = "udpu",
) {
  const folder = mkdtempSync(join(tmpdir(), "corosync-apply-"));
  const network = `127.${randomInt(1, 255)}.${randomInt(0, 256)}`;
  const path = join(folder, "corosync.conf");
  mkdirSync(join(folder, "real"));
  symlinkSync("real/corosync.conf", path);
  writeFileSync(join(folder, "authkey"), randomBytes(256), { mode: 0o400 });
  const sections = {
    totem: `version: 2\ntransport: ${transport}\n${crypto}\nkeyfile: ${folder}/authkey`,
    nodelist: `node {\nname: ${hostname()}\nnodeid: 1\nring0_addr: ${network}.1\n}`,
    quorum: "provider: corosync_votequorum",
    system: `state_dir: ${folder}\nipc_socket_dir: ${folder}\nsched_rr: no\naccept_remote_config: yes`,
    logging: "to_syslog: no\nto_stderr: no",
  };
  const text = Object.entries(sections).map(([name, keys]) => `${name} {\n${keys}\n}\n`);
  writeFileSync(path, text.join(""), { mode: 0o640 });
  const daemon = new LabProcess([DAEMON, "-f", "-c", path, "-l", join(folder, "pid")], {
    stdio: "inherit",
    env,
  });
  const clusters: Cluster[] = [];
  onTestFinished(async () => {
    await Promise.all(clusters.map((one) => one.close()));
    await daemon.kill();
    rmSync(folder, { recursive: true });
  });
  const open = async () => {
    await waitFor(async () => (await connect({ socketDirectory: folder })).close());
    const cluster = await connect({ socketDirectory: folder });
    clusters.push(cluster);
    return cluster;
  };
  const cluster = await open();
  const output: string[] = [];
  const context: ChangeContext = { cluster, stdout: (line) => void output.push(line), confirm: null };
  const read = (name = "corosync.conf") => readFileSync(join(folder, "real", name), "utf8");
  return { daemon, folder, network, path, cluster, open, context, output, read };
}

describe("corosync-cluster with a daemon", () => {
  it("applies a file once, after asking, and keeps the old file, its permissions and a link to it", async () => {
    const { folder, path, context, output, read } = await start();
    const old = read();
    const file = join(folder, "new.conf");
    writeFileSync(file, `# New\n${old}`);
    const asking = (answer: boolean) => ({ ...context, confirm: async () => answer });
    await expect(apply(file, { ...FLAGS, yes: false }, asking(false))).rejects.toMatchObject({
      code: "declined",
    });
    expect([read(), output[0]]).toEqual([old, expect.stringContaining("+# New\n")]);
    // A change of the links is planned again when the user has answered, and a new hazard prevents it.
    let next = old.replace("udpu", "knet");
    const confirm = async () => {
      next = old.replace(/provider.*/, "");
      return true;
    };
    await expect(changeConfiguration(context.cluster, { edit: () => next, confirm })).rejects.toThrow(
      "Without quorum.provider",
    );
    await apply(file, { ...FLAGS, yes: false }, asking(true));
    await apply(file, { ...FLAGS, json: true }, context);
    checkLine("corosync-cluster", output.at(-1)!);
    expect(JSON.parse(output.at(-1)!)).toMatchObject({ changed: false, configVersion: "1" });
    expect([read().startsWith("# New\n"), read("corosync.conf.previous")]).toEqual([true, old]);
    expect(readdirSync(join(folder, "real"))).toEqual(["corosync.conf", "corosync.conf.previous"]);
    expect([lstatSync(path).isSymbolicLink(), statSync(path).mode & 0o777]).toEqual([true, 0o640]);
  });

  it.each(["key", "# old key"])(
    "leaves no readable copy of a file with %j, and does not print the key",
    async (name) => {
      const key = randomBytes(70).toString("hex");
      const { folder, context, output, read } = await start(`secauth: on\n${name}: ${key}`);
      writeFileSync(join(folder, "new.conf"), read().replace("secauth", "token: 4000\n$&"));
      await apply(join(folder, "new.conf"), FLAGS, context);
      const modes = readdirSync(join(folder, "real")).map(
        (file) => statSync(join(folder, "real", file)).mode & 0o777,
      );
      expect(modes).toEqual([0o600, 0o600]);
      expect(output.join()).toContain(`${name}: (hidden)`);
      expect(output.join()).not.toContain(key);
    },
  );

  it("logs misread values at the start and at a reload, and distributes no byte order mark", async () => {
    const logs = mkdtempSync(join(tmpdir(), "corosync-log-"));
    onTestFinished(() => rmSync(logs, { recursive: true }));
    const logging = `}\nlogging {\nto_logfile: yes\nlogfile: ${logs}/log\n}\ntotem {`;
    const { folder, path, cluster, context, read } = await start(
      `secauth: On\ncrypto_cipher: aes256\ncrypto_hash: sha256\n${logging}`,
    );
    const logged = (line: RegExp) => waitFor(() => expect(readFileSync(`${logs}/log`, "utf8")).toMatch(line));
    await logged(/error +\[MAIN +\] totem\.secauth .* but is "On"/);
    writeFileSync(path, `\ufeff${read()}`);
    await cluster.cfg.reload();
    await logged(/error +\[CFG +\] totem\.secauth .* but is "On"/);
    await logged(/warning +\[CFG +\] .* begins with a byte order mark/);
    await rotateKey(FLAGS, context);
    expect(read()).not.toContain("\ufeff");
    const next = `\ufeff# next\n${read()}`;
    writeFileSync(join(folder, "new.conf"), next, "utf16le");
    await expect(apply(join(folder, "new.conf"), FLAGS, context)).rejects.toThrow("saved as UTF-16");
    writeFileSync(join(folder, "new.conf"), next);
    await apply(join(folder, "new.conf"), FLAGS, context);
    expect(read()).toMatch(/^# next\n/);
  });

  it("edits no file in Latin-1, restores its bytes in a rollback, and takes a converted copy", async () => {
    const { folder, path, cluster, context, read } = await start();
    const text = `# café\n${read()}site {\nname: Zürich\n}\n`;
    writeFileSync(path, text, "latin1");
    await cluster.cfg.reload();
    await expect(rotateKey(FLAGS, context)).rejects.toThrow(/line 1 of .* is not encoded in UTF-8/);
    const unusable = text.replace("to_syslog", "to_logfile: yes\nlogfile: /proc/log\n$&");
    await expect(changeConfiguration(cluster, { edit: () => unusable, isWholeFile: true })).rejects.toThrow(
      "rolled back",
    );
    expect(readFileSync(path, "latin1")).toBe(text);
    expect(Buffer.from((await cluster.cmap.get("site.name")).bytes).toString("latin1")).toContain("Zürich");

    // U+FFFD is an ordinary character in a file that is UTF-8.
    writeFileSync(join(folder, "new.conf"), text);
    await apply(join(folder, "new.conf"), FLAGS, context);
    await changeConfiguration(cluster, { edit: (old) => `# \uFFFD\n${old}` });
    await changeConfiguration(cluster, { edit: (old) => `${old}# End\n` });
    expect(withConfigVersion(read(), 0n)).toBe(`# \uFFFD\n${text}# End\n`);
  });

  it("takes a file of 700 kB, and names the limit for a larger or endless one", async () => {
    const { folder, context, read } = await start();
    const file = join(folder, "new.conf");
    const large = read() + "# A comment with 50 bytes, as each link may have.\n".repeat(14_000);
    writeFileSync(file, large);
    await apply(file, FLAGS, context);
    expect(read().length).toBeGreaterThan(700_000);
    // Every comment changes, and the search for the shortest difference would take minutes.
    writeFileSync(file, read().replaceAll("A comment", "a comment"));
    await apply(file, { ...FLAGS, dryRun: true }, context);
    writeFileSync(file, "#".repeat(800_000));
    await expect(apply(file, FLAGS, context)).rejects.toThrow("800000 bytes, but the limit is 786432 bytes");
    await expect(apply("/dev/zero", FLAGS, context)).rejects.toThrow("more than 786432 bytes");
  });

  it("shows no plan for a link's new address, but steps that work", async () => {
    const { folder, network, path, cluster, context, output, read } = await start(
      undefined,
      undefined,
      "knet",
    );
    const change = (from: string | RegExp, to: string, dryRun = false) => {
      writeFileSync(join(folder, "new.conf"), read().replace(from, to));
      return apply(join(folder, "new.conf"), { ...FLAGS, dryRun }, context);
    };
    await expect(change(`${network}.1`, `${network}.2`)).rejects.toThrow(
      /1\. Add the new addresses as another link, with ring1_addr.*remove link 0/s,
    );
    writeFileSync(path, read().replace("nodeid: 1\n", `$&ring1_addr: ${network}.2\n`));
    await cluster.cfg.reload();
    await expect(change(`${network}.1`, `${network}.3`)).rejects.toThrow(
      /1\. Remove link 0.*2\. Add link 0 again/s,
    );
    expect(output).toEqual([]);
    await change(/ring0_addr.*\n/, "");
    await change("nodeid: 1\n", `$&ring0_addr: ${network}.3\n`, true);
    expect(output.join()).toContain(`ring0_addr: not set -> ${network}.3, takes effect at once`);
  });

  it("creates no log file in a dry run", async () => {
    const { folder, cluster } = await start();
    const edit = (text: string) => text.replace("to_syslog", `to_logfile: yes\nlogfile: ${folder}/log\n$&`);
    await changeConfiguration(cluster, { edit, dryRun: true });
    expect(readdirSync(folder)).not.toContain("log");
    await changeConfiguration(cluster, { edit });
    expect(readdirSync(folder)).toContain("log");
  });

  it("does not install a file whose log cannot be created, although its folder seems writable", async () => {
    const { cluster, read } = await start();
    const old = read();
    const edit = (text: string) => text.replace("to_syslog", "to_logfile: yes\nlogfile: /proc/log\n$&");
    await expect(changeConfiguration(cluster, { edit })).rejects.toThrow(
      "Cannot open the log file /proc/log",
    );
    expect(read()).toBe(old);
    await waitFor(async () => !(await cluster.cmap.find("logging.logfile")));
  });

  it("makes two changes at once one after the other, and stays quorate from 1 to 2 nodes and back", async () => {
    const { network, cluster, open, context, output, read } = await start();
    const quorate: boolean[] = [];
    await using tracking = await cluster.quorum.track();
    tracking.on("quorum", (event) => void quorate.push(event.quorate));
    const edits = [
      (text: string) => addNode(text, { name: "absent", addresses: [`${network}.2`] }),
      (text: string) => `# Other\n${text}`,
    ];
    await Promise.all(edits.map(async (edit) => changeConfiguration(await open(), { edit })));
    expect([read(), configVersion(read())]).toEqual([
      expect.stringMatching(/^# Other.*absent.*two_node/s),
      2n,
    ]);
    await expect(remove("absent", FLAGS, context)).rejects.toThrow(
      "Make sure that every unreachable node is really down",
    );
    await remove("absent", { ...FLAGS, force: true, json: true }, context);
    checkLine("corosync-cluster", output.at(-1)!);
    expect(await cluster.votequorum.information(1)).toMatchObject({ expectedVotes: 1, quorate: true });
    expect(quorate).not.toContain(false);
  });

  it("refuses unusable files, and after a change keeps and reloads a file that is edited by hand", async () => {
    const { network, path, cluster, context, read } = await start();
    const last = (text: string) => withConfigVersion(text, 2n ** 64n - 1n);
    await expect(changeConfiguration(cluster, { edit: last, dryRun: true })).rejects.toThrow(
      "no room for later",
    );
    const moved = (text: string) => text.replace(`${network}.1`, `${network}.9`);
    await expect(changeConfiguration(cluster, { edit: moved })).rejects.toThrow(
      /Link 0 keeps the address.*stop all nodes/s,
    );
    await changeConfiguration(cluster, { edit: (text) => `# New\n${text}` });
    writeFileSync(path, read().replace("totem {", "totem {\ntoken: 2500"));
    await remove("mistyped", FLAGS, context);
    await cluster.cfg.reload();
    expect(await cluster.cmap.get("totem.token")).toMatchObject({ value: 2500 });
    const { text } = await changeConfiguration(cluster, { edit: (same) => same });
    expect(text).toContain("token: 2500");
  });

  it("refuses the second of two copies of one file, at once or in turn, unless it is forced", async () => {
    const { folder, open, context, read } = await start();
    const copy = (name: string, version: bigint) => {
      writeFileSync(join(folder, name), `# ${name}\n${withConfigVersion(read(), version)}`);
      return join(folder, name);
    };
    // With a raised version, only the moment shows that a copy is out of date.
    const [a, b, c] = [copy("a", 5n), copy("b", 5n), copy("c", 0n)];
    const other = { ...context, cluster: await open() };
    const results = await Promise.allSettled([apply(a, FLAGS, context), apply(b, FLAGS, other)]);
    expect(results.flatMap((one) => (one.status === "rejected" ? one.reason.message : []))).toEqual([
      expect.stringContaining("older than another change that was made just now"),
    ]);
    await expect(apply(c, FLAGS, context)).rejects.toThrow("may undo later changes");
    await apply(c, { ...FLAGS, force: true }, context);
    expect(read()).toMatch(/^# c\n/);
  });

  it("keeps a file that is written before the change, while the user is asked, or during the trial", async () => {
    const { path, cluster, read } = await start();
    const old = read();
    const write = (note: string) => writeFileSync(path, `# ${note}\n${old}`);
    const edit = (text: string) => text.replace("totem {", "totem {\ntoken: 2500");
    write("Before");
    await expect(changeConfiguration(cluster, { edit })).rejects.toThrow("differs from the file");
    const confirm = async () => write("Asked") === undefined;
    await expect(changeConfiguration(cluster, { edit, force: true, confirm })).rejects.toThrow(
      "has been changed since the change was planned",
    );
    const change = changeConfiguration(cluster, { edit, force: true });
    await waitFor(async () => expect((await cluster.cmap.find("totem.token"))?.value).toBe(2500));
    write("Trial");
    await expect(change).rejects.toThrow("another program has changed corosync.conf");
    expect(read()).toBe(`# Trial\n${old}`);
  });

  it("ends with an error when the daemon is paused, before or during the change", async () => {
    const [before, during] = await Promise.all([start(), start()]);
    const edit = (text: string) => `# New\n${text}`;
    before.daemon.signal("SIGSTOP");
    const confirm = async () => during.daemon.child.kill("SIGSTOP");
    await Promise.all([
      expect(changeConfiguration(before.cluster, { edit })).rejects.toMatchObject({ code: "no-answer" }),
      expect(changeConfiguration(during.cluster, { edit, confirm })).rejects.toThrow(
        "The outcome is not known, because the daemon on this node is not responding",
      ),
    ]);
  });

  it("refuses a new key while a node is unreachable, and offers one when that node is removed", async () => {
    const { folder, network, cluster, context, output } = await start();
    const key = () => readFileSync(join(folder, "authkey"));
    const old = key();
    await changeConfiguration(cluster, {
      edit: (text) => addNode(text, { name: "absent", addresses: [`${network}.2`] }),
    });
    await expect(rotateKey({ ...FLAGS, force: true }, context)).rejects.toThrow("absent is unreachable");
    const questions: string[] = [];
    const confirm = async (question: string) => questions.push(question) > 0;
    await remove("absent", { ...FLAGS, yes: false, force: true }, { ...context, confirm });
    expect(questions).toEqual(["Make this change?", "Change the key now?"]);
    expect(output.at(-1)).toContain("All nodes are now using the new key");
    expect([key().length, key().equals(old)]).toEqual([256, false]);
    expect(statSync(join(folder, "authkey")).mode & 0o777).toBe(0o400);
    await rotateKey({ ...FLAGS, dryRun: true, json: true }, context);
    checkLine("corosync-cluster", output.at(-1)!);
  });

  it("leaves no file after a new key that opens an earlier packet, or holds the old key", async () => {
    const { folder, context } = await start();
    const old = readFileSync(join(folder, "authkey"));
    const envelopeOf = (bytes: Uint8Array) => {
      const key = authkeyFromBytes(bytes, "a file");
      return createEnvelope({ cipher: "aes256", hash: "sha256", key, fillRandom: fillSystemRandom })!;
    };
    const packet = new Uint8Array(100);
    const length = envelopeOf(old).seal(Uint8Array.of(1), 0, 1, packet, 0);
    const revealing = () =>
      readdirSync(folder, { recursive: true, withFileTypes: true }).flatMap((entry) => {
        if (!entry.isFile()) return [];
        const bytes = readFileSync(join(entry.parentPath, entry.name));
        const opens =
          bytes.length >= 128 && envelopeOf(bytes).open(packet, 0, length, new Uint8Array(100), 0) > 0;
        const start = old.subarray(0, 30);
        const forms = [
          start,
          ...(["hex", "base64", "base64url"] as const).map((form) => start.toString(form)),
        ];
        return opens || forms.some((form) => bytes.includes(form)) ? [entry.name] : [];
      });
    expect(revealing()).toEqual(["authkey"]);
    await rotateKey(FLAGS, context);
    expect(revealing()).toEqual([]);
  });

  it("refuses a new key while the key file is not the one that the daemon runs with", async () => {
    const { folder, cluster, context } = await start();
    rmSync(join(folder, "authkey"));
    writeFileSync(join(folder, "authkey"), randomBytes(256), { mode: 0o400 });
    await expect(rotateKey({ ...FLAGS, force: true }, context)).rejects.toThrow(
      "authkey: the key file differs from the key that the daemon is using",
    );
    await cluster.cfg.reload();
    await rotateKey(FLAGS, context);
  });

  it("starts and changes its file where OpenSSL refuses X25519, and refuses only a new key", async () => {
    const preload = `import crypto from "node:crypto"; import module from "node:module";
      crypto.generateKeyPairSync = () => { throw new Error("unsupported"); }; module.syncBuiltinESMExports();`;
    const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(preload)}`;
    const { cluster, context } = await start(undefined, { ...process.env, NODE_OPTIONS });
    await expect(rotateKey(FLAGS, context)).rejects.toThrow("OpenSSL refuses X25519");
    await changeConfiguration(cluster, { edit: (text) => `# New\n${text}` });
  });

  it("does not force the new key that a forced removal offers", async () => {
    const { network, path, cluster, context, read } = await start();
    await changeConfiguration(cluster, {
      edit: (text) => addNode(text, { name: "absent", addresses: [`${network}.2`] }),
    });
    const confirm = async (question: string) => {
      if (question.includes("key")) writeFileSync(path, `# By hand\n${read()}`);
      return true;
    };
    await expect(
      remove("absent", { ...FLAGS, yes: false, force: true }, { ...context, confirm }),
    ).rejects.toThrow("differs from the file");
  });

  it("keeps the highest id that apply has removed, and names the step for Pacemaker", async () => {
    const { folder, network, path, context, output, read } = await start();
    const alone = read();
    const section = `node {\nname: absent\nnodeid: 7\nring0_addr: ${network}.2\n}`;
    const forced = { ...FLAGS, force: true };
    const file = join(folder, "new.conf");
    writeFileSync(file, alone.replace("nodelist {", `$&\n${section}`));
    await apply(file, forced, context);
    // The file is edited in place.
    writeFileSync(path, withConfigVersion(alone, 1n));
    await apply(path, forced, context);
    expect(output.join()).not.toContain("differs from");
    expect(output.at(-1)).toContain('run "crm_node --force --remove absent"');
    // A template does not have the record.
    writeFileSync(file, alone);
    await apply(file, FLAGS, context);
    expect(output.at(-1)).toContain("Nothing to change.");
    expect(listNodes(addNode(read(), { name: "next", addresses: [`${network}.3`] }))[1]?.nodeId).toBe(8);
  });

  it("replaces no file of a node whose own corosync.conf does not allow that, loaded or on the disk", async () => {
    const { folder, path, cluster, context, read } = await start();
    const KEY = "system.accept_remote_config";
    const forced = { ...FLAGS, force: true };
    const file = join(folder, "new.conf");
    const allowing = withConfigVersion(read(), 5n);
    const files = () => [read(), readFileSync(join(folder, "authkey")), readdirSync(join(folder, "real"))];
    const expectRefusals = async () => {
      const before = files();
      const refusal = `${KEY} is not enabled on ${hostname()}`;
      writeFileSync(file, allowing);
      await expect(apply(file, forced, context)).rejects.toThrow(refusal);
      await expect(remove("absent", forced, context)).rejects.toThrow(refusal);
      await expect(rotateKey(forced, context)).rejects.toThrow(refusal);
      expect(files()).toEqual(before);
    };
    writeFileSync(path, setValue(read(), KEY, "no"));
    await expectRefusals();
    await cluster.cfg.reload();
    await expect(cluster.cmap.set(KEY, "str", "yes")).rejects.toMatchObject({ code: "CS_ERR_ACCESS" });
    writeFileSync(path, allowing);
    await expectRefusals();
    await cluster.cfg.reload();

    writeFileSync(file, setValue(allowing, KEY, null));
    await expect(apply(file, FLAGS, context)).rejects.toThrow(
      /Without system.accept_remote_config.*--force/s,
    );
    await apply(file, forced, context);
    await expectRefusals();
  });

  it("says why it changes nothing on a ring that is not authenticated", async () => {
    const { cluster } = await start("crypto_hash: none");
    await expect(changeConfiguration(cluster, { edit: (text) => text })).rejects.toThrow(
      "without packet authentication",
    );
  });
});
