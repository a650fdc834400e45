import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { install } from "./apt.ts";
import { buildDistribution, root } from "./build-distribution.ts";
import { MachineCopy } from "./machine-copy.ts";

const EXAMPLES = "/usr/share/doc/corosync-js/examples";
const GUIDE = readFileSync(join(root, "docs/administrators/monitoring.md"), "utf8");

/** Returns the guide's first code block that contains a text. */
const guideBlock = (text: string) =>
  [...GUIDE.matchAll(/```\w+\n(.*?)```/gs)].find(([block]) => block.includes(text))![1]!;

let built: Awaited<ReturnType<typeof buildDistribution>>;
let machine: MachineCopy;
const sh = (script: string) => machine.run(["sh", "-ec", script]).trim();
const property = (name: string) => sh(`systemctl show -P ${name} corosync-exporter`);

/** Requests a URL from within the machine, and returns the body. Certificates are not verified. */
const get = (url: string, headers = {}) =>
  machine.run([
    ...["env", "NODE_TLS_REJECT_UNAUTHORIZED=0", "/usr/lib/corosync-js/runtime/node", "-e"],
    `fetch(...${JSON.stringify([url, { headers }])}).then((answer) => answer.text()).then(console.log)`,
  ]);

beforeAll(async () => {
  built = await buildDistribution(true, { rpm: true });
  return () => rmSync(built.folder, { recursive: true });
}, 300_000);

describe("the exporter's unit, set up as the guide says", { timeout: 120_000 }, () => {
  const CONFIGURATION = `totem {\nversion: 2\ncluster_name: shop\n}\nsystem {\nsched_rr: no\n}
quorum {\nprovider: corosync_votequorum\n}\nnodelist {
node {\nnodeid: 1\nname: alpha\nring0_addr: 192.0.2.1\n}\nnode {\nnodeid: 2\nname: beta\nring0_addr: 192.0.2.2\n}\n}\n`;
  /** It runs C Corosync, and no exporter. */
  let beta: MachineCopy;
  let panels: { title: string; type: string; targets: [{ expr: string }] }[];

  const api = (path: string) => JSON.parse(get(`http://127.0.0.1:9090/api/v1/${path}`)).data;

  /** Evaluates a panel's query for all nodes. Returns a value for each instance. */
  const panel = (title: string) => {
    const { expr } = panels.find((one) => one.title === title)!.targets[0];
    const query = expr.replace(/\$(job|node)/g, ".+").replace("$__rate_interval", "1m");
    const found: { metric: { instance: string }; value: [number, string] }[] = api(
      `query?query=${encodeURIComponent(query)}`,
    ).result;
    return Object.fromEntries(found.map(({ metric, value }) => [metric.instance, Number(value[1])]));
  };

  beforeAll(async () => {
    beta = await MachineCopy.start("beta");
    beta.run(["sh", "-ec", "ip link add bridge up type bridge; ip address add 192.0.2.2/24 dev bridge"]);
    machine = await MachineCopy.startWithSystemd("alpha");
    machine.plugInto(beta, "bridge", "192.0.2.1/24");
    for (const host of [machine, beta]) host.run(["tee", "/etc/corosync/corosync.conf"], CONFIGURATION);
    beta.start(["corosync", "-f"]);
    machine.run(["tee", "/etc/hosts"], "192.0.2.1 alpha\n192.0.2.2 beta\n192.0.2.3 gamma\n");
    // Container images tell dpkg to leave out documents.
    sh("rm -f /etc/dpkg/dpkg.cfg.d/*; cp /usr/sbin/corosync /srv/corosync");
    install(machine, built.debianPackage!);
    ({ panels } = JSON.parse(sh(`cat ${EXAMPLES}/grafana.json`)));
    sh(`systemctl start corosync; ${guideBlock("enable --now")}`);
    sh(`cp ${EXAMPLES}/corosync-alerts.yml /etc/prometheus`);
    machine.run(
      ["tee", "/etc/prometheus/prometheus.yml"],
      guideBlock("scrape_configs").replaceAll("15s", "2s"),
    );
    machine.start(["prometheus", "--config.file=/etc/prometheus/prometheus.yml"]);
  }, 300_000);

  afterAll(async () => {
    await beta?.end();
    await machine?.end();
  });

  it("is scraped by Prometheus, and the dashboard also shows the hosts that do not answer", async () => {
    await waitFor(() =>
      expect(panel("Quorum")).toEqual({ "alpha:9665": 1, "beta:9665": -2, "gamma:9665": -2 }),
    );
  });

  it("raises an alert when the daemon has been paused", async () => {
    const alerts = () => JSON.stringify(api("alerts"));
    // The pause must exceed 80 % of the token timeout.
    sh("systemctl kill --signal STOP corosync; sleep 2.6; systemctl kill --signal CONT corosync");
    await waitFor(() => expect(alerts()).toContain("The daemon on alpha:9665 was paused"));
  });

  // This daemon has no defined service. alerts.scenarios.ts checks the row of services.
  it("has data for every panel of the dashboard", async () => {
    for (const { title } of panels.filter(({ type }) => type !== "row"))
      await waitFor(() => expect(panel(title), title).toHaveProperty("alpha:9665"));
  });

  it("runs without privileges, and cannot read the cluster's key", () => {
    sh(
      "systemd-analyze security --offline=true --threshold=20 /lib/systemd/system/corosync-exporter.service",
    );
    const pid = property("MainPID");
    expect(sh(`cat /proc/${pid}/status`)).toMatch(/^CapBnd:\s0+$/m);
    const asExporter = `setpriv $(stat -c '--reuid %u --regid %g' /proc/${pid}) --clear-groups`;
    expect(() => sh(`corosync-keygen; ${asExporter} cat /etc/corosync/authkey`)).toThrow("Permission denied");
  });

  // DynamicUser implies RemoveIPC, and the daemon's ring buffers belong to the exporter's group.
  it("leaves the shared memory of root's group alone when it stops", () => {
    sh("touch /dev/shm/buffer; systemctl stop corosync-exporter; systemctl start corosync-exporter");
    expect(sh("ls /dev/shm")).toContain("buffer");
  });

  it("reports a stopped daemon, and does not start it", async () => {
    sh("systemctl stop corosync; systemctl try-restart corosync-exporter");
    await waitFor(() => expect(panel("Quorum")).toHaveProperty("alpha:9665", -1));
    expect(sh("systemctl show -P ActiveState corosync")).toBe("inactive");
  });

  it("reads a C daemon too", async () => {
    machine.start(["/srv/corosync", "-f"]);
    await waitFor(() => expect(panel("Quorum")).toHaveProperty("alpha:9665", 1));
  });

  it("serves the page with a certificate and a token", async () => {
    sh(`cd /srv; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=alpha -keyout node.key -out node.crt
      ${guideBlock("--token-file")}`);
    const authorization = `Bearer ${sh("cat /etc/corosync/exporter-token")}`;
    await waitFor(() => expect(get("https://alpha:9665/", { authorization })).toContain("<html"));
  });
});

describe.each([
  {
    format: "debianPackage",
    installation: "dpkg --install /tmp/package",
    upgrade: "dpkg --install /tmp/package",
    removal: "dpkg --force-depends --purge corosync-js",
  },
  {
    format: "rpmPackage",
    installation: "rpm --force-debian --nodeps --install /tmp/package",
    upgrade: "rpm --force-debian --nodeps --reinstall /tmp/package",
    removal: "rpm --force-debian --nodeps --erase corosync-js",
  },
] as const)(
  "the exporter of the $format",
  { timeout: 120_000 },
  ({ format, installation, upgrade, removal }) => {
    const answers = () =>
      waitFor(() => expect(get("http://127.0.0.1:9665/metrics")).toContain("corosync_up"));

    beforeAll(async () => {
      machine = await MachineCopy.startWithSystemd("alpha");
      machine.run(["sh", "-c", "cat >/tmp/package"], readFileSync(built[format]!));
      sh(`rm -f /etc/dpkg/dpkg.cfg.d/*; dpkg --purge --force-depends corosync; ${installation}`);
    }, 300_000);

    afterAll(() => machine?.end());

    it("comes with the rules and the dashboard", () => {
      expect(sh(`ls ${EXAMPLES}`).split("\n")).toEqual(
        expect.arrayContaining(["corosync-alerts.yml", "grafana.json"]),
      );
    });

    it("is neither enabled nor started by an installation or an upgrade", () => {
      sh(upgrade);
      expect(property("UnitFileState")).toBe("disabled");
      expect(property("ActiveState")).toBe("inactive");
    });

    it("is restarted by an upgrade if it is running, and stays enabled", async () => {
      sh("systemctl enable --now corosync-exporter");
      await answers();
      const before = property("MainPID");
      sh(upgrade);
      await answers();
      expect(property("MainPID")).not.toBe(before);
      expect(property("UnitFileState")).toBe("enabled");
    });

    // Only dpkg can remove a package and keep its settings.
    if (format === "debianPackage")
      it("starts again when the package returns after a removal without a purge", () => {
        sh(`dpkg --force-depends --remove corosync-js; ${installation}`);
        expect(property("ActiveState")).toBe("active");
      });

    it("is stopped and disabled when the package is removed for good", () => {
      sh(removal);
      expect(property("ActiveState")).toBe("inactive");
      expect(sh("find /etc/systemd -name 'corosync-exporter*'")).toBe("");
    });
  },
);
