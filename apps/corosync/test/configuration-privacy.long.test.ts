import { chmodSync, readdirSync } from "node:fs";
import { beforeEach, expect, it } from "vitest";
import { DaemonProcess, READY, runDaemon, Sandbox } from "./daemon-process.ts";

/** The letters between the words keep this key from being reported as easy to guess. */
const KEY = [..."ABCDEFGHIJKLMNOPQRS"].map((letter) => `secret${letter}`).join("");

let sandbox: Sandbox;
beforeEach(() => {
  sandbox = new Sandbox();
  return () => sandbox.remove();
});

it("a test creates no log file, and prints only its errors if the file turns stderr off", async () => {
  const logging = `to_stderr: no\nto_logfile: yes\nlogfile: ${sandbox.logPath}`;
  sandbox.configure({ logging });
  expect(await runDaemon(["--json", ...sandbox.args])).toMatchObject({ code: 0, stderr: "" });
  sandbox.configure({ logging, totem: "crypto_cipher: aes256" });
  const { stderr } = await runDaemon(["-t", ...sandbox.args]);
  expect(stderr).toContain("Encryption needs a hash");
  expect(readdirSync(sandbox.path)).toEqual(["corosync.conf", "state"]);
});

it("the log and --explain warn of a totem.key that others can read", async () => {
  sandbox.configure({ totem: `secauth: on\nkey: ${KEY}` });
  const explain = async (mode: number) => {
    chmodSync(sandbox.configPath, mode);
    return (await runDaemon(["--explain", ...sandbox.args])).stderr;
  };
  const warning = `${sandbox.configPath}, which holds totem.key, has mode 0644 and can be read by everyone`;
  expect(await explain(0o600)).toContain("No problems found");
  expect(await explain(0o644)).toContain(warning);
  await using daemon = new DaemonProcess(["-f", ...sandbox.args]);
  await daemon.logged(READY);
  expect(daemon.errors.text).toContain(warning);
});

it.each([
  ["given as keyfile", `keyfile: ${KEY}`],
  ["in a comment after a value", `token: 3000 # key: ${KEY}`],
  ["in a comment after a choice", `transport: knet # key: ${KEY}`],
  ["in a comment without its name", `token: 3000 # old ${KEY}`],
  ["in a comment that is too long", `# key: ${KEY.repeat(4)}`],
])("a key that is %s is not printed", async (_, line) => {
  sandbox.configure({ totem: `secauth: on\n${line}` });
  const { stdout, stderr } = await runDaemon(["--json", ...sandbox.args]);
  expect(stdout).toContain("(hidden)");
  expect(stdout + stderr).not.toContain("secret");
});
