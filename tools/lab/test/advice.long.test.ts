import { removeNode } from "@corosync/config";
import { expect, it } from "vitest";
import { AdvisedCluster, type Settings } from "./advised-cluster.ts";

type Step = (cluster: AdvisedCluster) => unknown;

/** Advice that changes votes, timers, members or keys. New advice of that kind needs a row here. */
interface Advice {
  readonly nodeCount?: number;
  readonly links?: number;
  /** The node that is cut off in the end. Default 1. */
  readonly suspect?: number;
  /** Leads to the state in which the advice is given. */
  readonly state: readonly Step[];
  /** The advice in the words of the doctor, of `--explain` or a reload, and of the log. */
  readonly doctor?: RegExp;
  readonly finding?: RegExp;
  readonly log?: RegExp;
  /** Does what those words say. */
  readonly follow: readonly Step[];
}

const step =
  (action: "edit" | "change" | "restart") =>
  (settings: Settings = {}, ids?: readonly number[]): Step =>
  (cluster) =>
    cluster[action](settings, ids);
const [edit, change, restart] = [step("edit"), step("change"), step("restart")];
const reload: Step = (cluster) => cluster.reload();
const isolate: Step = (cluster) => cluster.cut(1);
const heal: Step = (cluster) => cluster.cut();
const stopThird: Step = (cluster) => cluster.stop([3]);
const quorate =
  (...rings: readonly string[]): Step =>
  (cluster) =>
    expect(cluster.quorateRings).toEqual(rings);
const expectVotes =
  (votes: number): Step =>
  (cluster) =>
    cluster.call(1, ({ votequorum }) => votequorum.setExpectedVotes(votes));
const unlistThird =
  (...ids: readonly number[]): Step =>
  (cluster) => {
    for (const id of ids) cluster.disk(id).configuration = removeNode(cluster.disk(id).configuration, "3");
    // An administrator who follows the advice makes none of the editor's other changes.
    cluster.edit({ "quorum.two_node": null, "totem.config_version": 1 }, ids);
  };
const copyThirdFile: Step = (cluster) => {
  for (const id of cluster.ids) cluster.disk(id).configuration = cluster.disk(3).configuration;
};

const KEY = { "totem.key": "a".repeat(128) };
const NEW_KEY = { "totem.key": "b".repeat(128) };
const CRYPTO = { "totem.crypto_cipher": "aes256", "totem.crypto_hash": "sha256", ...KEY };
const SAME = /mismatch:.* make the setting the same on all nodes, then: corosync-cfgtool -R$/m;
const UNENCRYPTED = "Set crypto_cipher: aes256 and crypto_hash: sha256 on all nodes, with one key";
const addresses = (link: number, network: string | null): Settings =>
  Object.fromEntries(
    [1, 2, 3].map((id) => [`nodelist.node.${id - 1}.ring${link}_addr`, network && `${network}.${id}`]),
  );

/** The machines have moved to 198.18.0, and the daemons still run with their former addresses. */
const RENUMBERED = [restart(addresses(0, "198.18.4")), edit(addresses(0, "198.18.0")), reload];

const timerConflict = (shorter: string, longerMs: number, more: Settings = {}): Advice => ({
  state: [change({ [shorter]: longerMs, ...more })],
  doctor: /Lower totem\.\S+ to at most half of totem\.\S+\. .* on all nodes, then: corosync-cfgtool -R$/m,
  finding: new RegExp(`${longerMs} ms\\): .* Lower totem\\.\\S+ to at most half`),
  follow: [change({ [shorter]: longerMs / 2 })],
});

const ADVICE: Readonly<Record<string, Advice>> = {
  "no quorum provider": {
    state: [restart({ "quorum.provider": null })],
    doctor: /set quorum.provider to corosync_votequorum on all nodes, and restart them/,
    follow: [restart({ "quorum.provider": "corosync_votequorum" })],
  },
  "recorded expected votes": {
    state: [restart({ "quorum.expected_votes_tracking": 1 }), expectVotes(5), restart()],
    doctor: /rm \S+ev_tracking +# on each node, while all daemons are stopped/,
    follow: [
      (cluster) => {
        cluster.stop();
        for (const id of cluster.ids) cluster.disk(id).expectedVotes = 0;
      },
      restart(),
    ],
  },
  "too many expected votes": {
    state: [restart({ "quorum.expected_votes": 7 }), quorate()],
    doctor: /remove quorum.expected_votes on all nodes; when all nodes are members: corosync-cfgtool -R/,
    follow: [change({ "quorum.expected_votes": null })],
  },
  "too few expected votes": {
    state: [isolate, restart({ "quorum.expected_votes": 1 }), quorate("1", "2,3")],
    doctor: /remove quorum.expected_votes on all nodes; when all nodes are members: corosync-cfgtool -R/,
    finding: /Remove expected_votes on all nodes, and reload when all nodes are members/,
    follow: [heal, change({ "quorum.expected_votes": null })],
  },
  "expected votes that were lowered at run time": {
    state: [isolate, expectVotes(1)],
    doctor: /Expected votes are lowered to 1.* That number rises as nodes join.$/m,
    follow: [heal],
  },
  "two_node with three nodes": {
    state: [change({ "quorum.two_node": 1 })],
    doctor: /remove quorum.two_node on all nodes; when all nodes are members: corosync-cfgtool -R/,
    finding: /Remove two_node on all nodes, and reload/,
    follow: [change({ "quorum.two_node": null })],
  },
  "different votes": {
    suspect: 3,
    state: [change({ "nodelist.node.2.quorum_votes": 3 }, [3])],
    doctor: SAME,
    follow: [change({ "nodelist.node.2.quorum_votes": null })],
  },
  "different token timeouts": {
    state: [restart({ "totem.token": 1000 }, [3])],
    doctor: SAME,
    log: /Set the same totem.token on all nodes/,
    follow: [change({ "totem.token": 1000 })],
  },
  "different tie breakers, which a reload does not change": {
    nodeCount: 2,
    state: [
      edit({ "quorum.auto_tie_breaker_node": "highest" }, [1]),
      restart({ "quorum.auto_tie_breaker": 1 }),
      async (cluster) => expect(await cluster.doctor()).toMatch(SAME),
      change({ "quorum.auto_tie_breaker_node": null }),
    ],
    doctor: /make the file the same on all nodes; during maintenance, stop all nodes before you start any/,
    follow: [restart()],
  },
  "another cluster name": {
    state: [restart({ "totem.cluster_name": "other" }, [3])],
    doctor: /correct totem.cluster_name, then restart/,
    follow: [restart({ "totem.cluster_name": "simulation" }, [3])],
  },
  "different versions of the file": {
    state: [change({ "totem.config_version": 2 }, [3])],
    doctor: /give all nodes the newest file, then: corosync-cfgtool -R/,
    follow: [copyThirdFile, change()],
  },
  "a node that starts with an outdated file": {
    state: [
      (cluster) => cluster.stop([2]),
      change({ "totem.config_version": 2 }, [1, 3]),
      restart({ "totem.config_version": 1 }, [2]),
      quorate("1,3"),
    ],
    log: /Copy the current corosync.conf to this node/,
    follow: [copyThirdFile, restart({}, [2])],
  },
  "a node that runs with the package's example": {
    state: [
      unlistThird(1),
      (cluster) => {
        cluster.disk(1).configuration = removeNode(cluster.disk(1).configuration, "2");
      },
      restart({ "nodelist.node.0.ring0_addr": "127.0.0.1" }, [1]),
    ],
    doctor: /scp -p OTHER_NODE:.* && systemctl restart corosync/,
    follow: [copyThirdFile, restart({}, [1])],
  },
  "a file that is not loaded": {
    state: [edit({ "nodelist.node.0.quorum_votes": 3 })],
    doctor: /corosync-cfgtool -R +# once the file is correct on all nodes/,
    follow: [change()],
  },
  "another transport in one file": {
    state: [change({ "totem.transport": "udpu" }, [1])],
    doctor: /# restore totem.transport$/m,
    follow: [change({ "totem.transport": "knet" }, [1])],
  },
  "a node that one member does not list": {
    links: 0,
    state: [stopThird, unlistThird(1), change(), restart({}, [3])],
    doctor: SAME,
    log: /not in the nodelist of .* Add node \d+ to .* nodelist and reload/,
    follow: [copyThirdFile, change()],
  },
  "a new address of a node": {
    suspect: 3,
    state: [restart({ "nodelist.node.2.ring0_addr": "198.18.4.3" }), edit(addresses(0, "198.18.0")), reload],
    finding:
      /node 3, stop that node, remove it from the nodelist of the other nodes and reload; then add the node .* reload again and start the node/,
    follow: [stopThird, unlistThird(1, 2), change(), copyThirdFile, change(), restart({}, [3])],
  },
  "new addresses of one of two links": {
    links: 2,
    state: RENUMBERED,
    finding: /If another link works, remove this link and reload, then add it and reload again/,
    follow: [change({ ...addresses(0, null), "totem.interface.0": null }), change(addresses(0, "198.18.0"))],
  },
  "new addresses of the only link": {
    state: RENUMBERED,
    finding: /Otherwise stop all nodes before you start any/,
    follow: [restart()],
  },
  "a short token timeout": {
    state: [change({ "totem.token": 290, "totem.consensus": 350, "totem.token_coefficient": 0 })],
    doctor: /remove totem.token and consensus on all nodes, then: corosync-cfgtool -R/,
    follow: [change({ "totem.token": null, "totem.consensus": null })],
  },
  "a short consensus timeout": {
    state: [change({ "totem.consensus": 600 })],
    finding: /Remove consensus on all nodes, and reload/,
    follow: [change({ "totem.consensus": null })],
  },
  "a long token_retransmit": timerConflict("totem.token_retransmit", 3650),
  "a long hold": timerConflict("totem.hold", 3650),
  "a long send_join": timerConflict("totem.send_join", 4380),
  "a long ping interval": timerConflict("totem.interface.0.knet_ping_interval", 1000, {
    "totem.interface.0.knet_ping_timeout": 1000,
  }),
  "no encryption with knet": {
    state: [],
    doctor: new RegExp(`${UNENCRYPTED} .*, and reload`),
    follow: [change(CRYPTO)],
  },
  "no encryption with udpu, although the file has it": {
    links: 0,
    state: [change(CRYPTO)],
    doctor: new RegExp(`${UNENCRYPTED} .* a restart of all nodes`),
    follow: [restart()],
  },
  "a new key that one node lacks": {
    state: [restart(CRYPTO), edit(NEW_KEY, [1, 2]), reload],
    doctor: /corosync-cfgtool -R +# once all nodes have the same key, cipher and hash/,
    finding: /Give all nodes the same authkey and corosync.conf, and reload again/,
    follow: [change(NEW_KEY)],
  },
};

it.each(Object.entries(ADVICE))(
  "the advice for %s works, and a cut then leaves one side quorate",
  (_, advice) =>
    AdvisedCluster.run(advice.nodeCount ?? 3, advice.links ?? 1, async (cluster) => {
      const sources = ["doctor", "finding", "log"] as const;
      const read = async () => ({
        doctor: await cluster.doctor(),
        finding: await cluster.findings(),
        log: cluster.log.join("\n"),
      });
      for (const step of advice.state) await step(cluster);
      const before = await read();
      for (const source of sources) if (advice[source]) expect(before[source]).toMatch(advice[source]);

      for (const step of advice.follow) await step(cluster);
      cluster.log.length = 0;
      const after = await read();
      for (const source of sources) if (advice[source]) expect(after[source]).not.toMatch(advice[source]);
      expect(after.doctor.replace(/^Note: .*/m, "")).toBe("");

      expect(cluster.quorateRings).toEqual([cluster.ids.join()]);
      await cluster.cut(advice.suspect ?? 1);
      expect(cluster.quorateRings).toHaveLength(1);
    }),
);

it("a pair is told of a quorum device, and of two_node only with fencing, unless its votes are unequal", () =>
  AdvisedCluster.run(2, 1, async (cluster) => {
    expect(await cluster.doctor()).toMatch(/A quorum device .* two_node is an alternative only with fencing/);
    for (const votes of [
      [2, 1],
      [1, 2],
    ]) {
      await cluster.change({
        "nodelist.node.0.quorum_votes": votes[0]!,
        "nodelist.node.1.quorum_votes": votes[1]!,
      });
      expect(await cluster.doctor()).not.toContain("two_node");
    }
  }));

it("a majority of the votes is not told to stop waiting, because the rest can be quorate", () =>
  AdvisedCluster.run(2, 1, async (cluster) => {
    await cluster.restart({ "quorum.two_node": 1, "nodelist.node.0.quorum_votes": 2 });
    await cluster.cut(1);
    await cluster.restart({}, [1]);
    expect(cluster.quorateRings).toEqual(["2"]);
    expect(await cluster.doctor()).toMatch(/^wait-for-all: (?!.*cancel_wait_for_all)/);
  }));

it("a ring that stays encrypted until its restart is not called unencrypted", () =>
  AdvisedCluster.run(3, 0, async (cluster) => {
    await cluster.restart({ "totem.secauth": "on", ...KEY });
    await cluster.change({ "totem.secauth": null });
    expect(await cluster.doctor()).not.toContain("not encrypted");
  }));
