import { ConfigError, type Configuration, parseConfig } from "@corosync/config";
import { changedKeys } from "@corosync/config/internal";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { CATALOGUE, fileOf, type Settings, settingOf, valuesOf } from "../catalogue-files.ts";
import { environmentOf, ReloadHarness, started } from "./reload-harness.ts";

const environment = environmentOf("g1", ["10.66.0.1", "10.66.1.1"]);
const BASE = { "totem.cluster_name": "gold", "quorum.provider": "corosync_votequorum" };

/** All settings of a configuration, without the lines that they come from. */
function effects({ cmap, quorum, warnings, unusedKeyWarnings, valueErrors, ...settings }: Configuration) {
  return settings;
}

/** The defaults that the catalogue only describes, as a start derives them. */
function derivedDefaults({ cmap, links, multicast, ipVersion, totem }: Configuration, key: string) {
  const derived: Record<string, unknown> = {
    ...{ ip_version: ipVersion, netmtu: totem.netMtuBytes, secauth: "off", wait_for_all: 0 },
    ...{ mcastport: links[Number(key.split(".")[2])]?.port, mcastaddr: multicast?.address ?? "239.1.1.1" },
    ...{ expected_votes: 2, votes: 1, bindnetaddr: "10.66.0.0" },
  };
  return /token_retransmit$|hold$|consensus|ping_(int|time)/.test(key)
    ? cmap.number(`runtime.config.${key}`, "u32")
    : derived[key.split(".").at(-1)!];
}

it.each(["knet", "udpu", "udp"])(
  "with %s, writing or deleting a default or an unused key changes nothing",
  { tags: "slow" },
  (transport) => {
    const [base, links] =
      transport === "knet" ? [BASE, [0, 1]] : [{ ...BASE, "totem.transport": transport }, [0]];
    const plain = fileOf(base, links);
    const harness = new ReloadHarness(plain, environment);
    const first = harness.node.running;
    for (const { key, fallback, ...entry } of CATALOGUE) {
      const isUnused = ["stored", "legacy"].includes(entry.use) && !key.includes("CPG");
      const value = isUnused
        ? valuesOf({ ...entry, fallback })[0]
        : (derivedDefaults(first, key) ?? fallback);
      if (value === null || first.cmap.position(key) || (links.length === 1 && key.includes("interface.1")))
        continue;
      for (const file of [fileOf({ ...base, [key]: `${value}` }, links), plain]) {
        expect([harness.reload(file), harness.logLines], key).toEqual([{ ok: true, unapplied: [] }, []]);
        const { running } = harness.node;
        if (!key.includes("CPG")) expect(effects(running), key).toEqual(effects(first));
        expect(changedKeys(first.cmap, running.cmap).filter((one) => one === key)).toEqual([]);
      }
    }
  },
);

it.each([
  ["removed", 5407],
  ["added", 5406],
])("when a link with broadcast is %s, the next link keeps port %i until a restart", (change, port) => {
  const files = [fileOf({ "totem.interface.0.broadcast": "yes" }, [0, 1]), fileOf({}, [1])];
  const [first, next] = change === "removed" ? files : files.toReversed();
  const harness = new ReloadHarness(first!, environment);
  for (const file of [next!, next!, first!]) {
    expect(harness.reload(file)).toEqual({ ok: true, unapplied: [] });
    const { links, cmap } = harness.node.running;
    const waiting = file === next ? ["totem.interface.1.mcastport"] : [];
    expect(links.at(-1)?.port).toBe(port);
    expect(harness.map.string("config.reload_restart_keys")).toBe(waiting[0]);
    expect(changedKeys(cmap, parseConfig(file))).toEqual(waiting);
  }
});

function startOrNull(settings: Settings, links: readonly number[]): Configuration | null {
  try {
    return started(fileOf(settings, links), environment);
  } catch (error) {
    if (error instanceof ConfigError) return null;
    throw error;
  }
}

it("a reload gives the settings of a fresh start, except for the keys that it says wait for one", {
  tags: "slow",
}, async () => {
  const ofSockets = CATALOGUE.filter(({ key }) =>
    /mcast|broadcast|ttl|m\.transport|netmtu|ip_v|secauth|_hash/.test(key),
  );
  const file = fc.record({
    lines: fc.array(fc.oneof(settingOf(CATALOGUE), settingOf(ofSockets)), { maxLength: 6 }),
    links: fc.constantFrom<number[]>([0], [0], [0, 1], [1]),
  });
  const valid = file
    .map(({ lines, links }) => ({ settings: { ...BASE, ...Object.fromEntries(lines) } as Settings, links }))
    .filter(({ settings, links }) => startOrNull(settings, links) !== null);
  const property = fc.property(valid, fc.array(valid, { minLength: 1, maxLength: 3 }), (first, later) => {
    const harness = new ReloadHarness(fileOf(first.settings, first.links), environment);
    let inForce = first.settings;
    for (const { settings, links } of later) {
      const before = harness.node.running;
      const { ok, unapplied } = harness.reload(fileOf(settings, links));
      // A file that is valid with other values of these need not be so with the running ones.
      const isOtherNetwork = ["totem.transport", "totem.ip_version"].some(
        (key) => settings[key] || inForce[key],
      );
      if (!ok && isOtherNetwork) continue;
      expect({ ok, unapplied }).toEqual({ ok: true, unapplied: [] });
      const waiting = harness.map.string("config.reload_restart_keys")?.split(" ") ?? [];
      inForce = { ...settings, ...Object.fromEntries(waiting.map((key) => [key, inForce[key] ?? null])) };
      // A default port waits too if `broadcast` would move it.
      for (const { linkNumber, port } of before.links) {
        const key = `totem.interface.${linkNumber}.mcastport`;
        if (waiting.includes(key)) inForce = { ...inForce, [key]: `${port}` };
      }
      const fresh = startOrNull(inForce, links)!;
      expect(effects(harness.node.running)).toEqual(effects(fresh));
      const keys = [...new Set([...harness.map.keys(), ...fresh.cmap.keys()])];
      for (const key of keys.filter((one) => !one.startsWith("config.") && !waiting.includes(one)))
        expect(harness.map.get(key), key).toEqual(fresh.cmap.get(key));
      // The sockets stay as they are, so nothing that they were made with may change unreported.
      const isKept = (link: number) =>
        before.transport !== "knet" ||
        (links.includes(link) && before.links.some((one) => one.linkNumber === link));
      const sockets = ({ transport, multicast, dscp, ipVersion, totem, links }: Configuration) => [
        { transport, multicast, dscp, ipVersion, mtu: totem.netMtuBytes },
        links.filter(({ linkNumber }) => isKept(linkNumber)).map(({ port }) => port),
      ];
      expect(sockets(fresh)).toEqual(sockets(before));
    }
  });
  await fc.assert(property, { numRuns: 150 });
});
