import { expect, it } from "vitest";
import { ConfigError, loadConfig, parseConfig } from "../src/index.ts";

/** None of these files and addresses can exist here. */
const TEXT = `totem {
  version: 2
  cluster_name: orders
  token: 5000
  secauth: on
  keyfile: /dev/null/authkey
}
logging {
  to_logfile: yes
  logfile: /dev/null/corosync.log
}
nodelist {
  node {
    nodeid: 7
    ring0_addr: 192.0.2.77
  }
}
`;

it("parseConfig needs none of the files, hosts and users that the text names", () => {
  const keys = parseConfig(`${TEXT.replace("192.0.2.77", "alpha.invalid")}uidgid {\nuid: root\ngid: 12\n}\n`);
  expect(keys.number("totem.token", "u32")).toBe(5000);
  expect(keys.string("nodelist.node.0.ring0_addr")).toBe("alpha.invalid");
  expect([...keys.keysUnder("uidgid.")]).toEqual(["uidgid.config.gid.12"]);
});

it("parseConfig throws for an invalid value", () => {
  expect(() => parseConfig(TEXT.replace("5000", "soon"))).toThrow(ConfigError);
});

it("loadConfig evaluates another host's file only with anyHost", async () => {
  const load = (anyHost: boolean) => loadConfig("corosync.conf", { content: TEXT, anyHost });
  expect(await load(true)).toMatchObject({ error: null, configuration: { nodeId: 7 } });
  expect((await load(false)).error).toBeInstanceOf(ConfigError);
});

it("loadConfig names an invalid option", async () => {
  await expect(loadConfig("corosync.conf", { content: 5 as never })).rejects.toThrow(
    "content must be a string or a Uint8Array, but is 5",
  );
});
