import { Icmap } from "@corosync/icmap";
import { expect, it } from "vitest";
import { fileOf, type Settings } from "../../test/catalogue-files.ts";
import { environmentOf, ReloadHarness } from "../../test/reload/reload-harness.ts";
import { storeConfiguration } from "../config-map.ts";
import { sharedSettings } from "./shared-settings.ts";

const BASE = { "totem.cluster_name": "gold", "quorum.provider": "corosync_votequorum" };
const PAIR = { "quorum.two_node": "1" };
const DEVICE = { "quorum.device.model": "net" };

function node(settings: Settings, id = 1) {
  const environment = environmentOf(`g${id}`, [`10.66.0.${id}`]);
  const file = new ReloadHarness(fileOf({ ...BASE, ...settings }, [0]), environment).node.running;
  const map = new Icmap();
  storeConfiguration(map, file.cmap);
  return { map, file, totem: file.totem };
}

it.each([
  ["quorum.wait_for_all", "1", "0"],
  ["totem.trust_port_unreachable", "no", "yes"],
  ["totem.netmtu", "65536", "1200"],
  ["totem.interface.0.knet_link_priority", "1", "5"],
])("reports %s of a pair as %s, unless it is set to %s", (key, usual, written) => {
  expect(sharedSettings(node(PAIR))[key]).toBe(usual);
  expect(sharedSettings(node({ ...PAIR, [key]: written }))[key]).toBe(written);
});

it.each<[more: Settings, common: Settings]>([
  [{ "quorum.wait_for_all": "1", "quorum.expected_votes": "2" }, PAIR],
  [{ "quorum.device.votes": "1", "quorum.expected_votes": "3" }, DEVICE],
  [{ "quorum.expected_votes_tracking": "1" }, { "quorum.allow_downscale": "1" }],
  [{ "quorum.last_man_standing_window": "500", "totem.interface.0.knet_link_priority": "0" }, {}],
  [{ "totem.knet_mtu": "1200" }, { "totem.transport": "udpu" }],
  [{ "totem.interface.0.bindnetaddr": "10.66.0.2" }, { "totem.transport": "udp" }],
  [{ "totem.ip_dscp": "8", "totem.crypto_model": "openssl", "logging.debug": "on" }, {}],
])("reports the same for another node that also has %j", (more, common) => {
  expect(sharedSettings(node({ ...common, ...more }, 2))).toEqual(sharedSettings(node(common)));
});

it("leaves out the encryption key", () => {
  const settings = sharedSettings(node({ "totem.secauth": "on", "totem.key": "k".repeat(128) }));
  expect(settings).not.toHaveProperty(["totem.key"]);
  expect(JSON.stringify(settings)).not.toContain("kkkk");
});

it("follows only those writes to the map that have an effect", () => {
  const one = node({});
  one.map.setNumber("runtime.config.totem.token", "u32", 5000);
  one.map.setNumber("quorum.expected_votes", "u32", 5);
  one.map.setNumber("quorum.two_node", "u32", 1);
  one.map.setString("totem.link_mode", "active");
  expect(sharedSettings(one)).toEqual({
    ...sharedSettings(node({})),
    "totem.token": "5000",
    "quorum.expected_votes": "5",
  });
});

it("reports the old value of a key that waits for a restart", () => {
  const pending = { started: node({ "quorum.wait_for_all": "0" }).file.cmap, keys: ["quorum.wait_for_all"] };
  expect(sharedSettings({ ...node(PAIR), pending })["quorum.wait_for_all"]).toBe("0");
});

it("reports the same ring and quorum settings for a node without a file, except the packet length", () => {
  const one = node(PAIR);
  const ofRing = Object.entries(sharedSettings(one)).filter(
    ([key]) => !/^totem\.(interface\.|netmtu$)/.test(key),
  );
  expect(sharedSettings({ ...one, file: null })).toEqual(Object.fromEntries(ofRing));
});
