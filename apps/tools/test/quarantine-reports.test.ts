import { describe, expect, it } from "vitest";
import { diagnose } from "../src/doctor/diagnose.ts";
import { metricsText } from "../src/exporter/metrics.ts";
import { pageCluster } from "../src/exporter/page-cluster.ts";
import { type Difference, evidence, traffic } from "./doctor-evidence.ts";
import { node, status } from "./node-status.ts";

const OF_THIRD = { kind: "quarantined", harm: "stalls", nodeIds: [3], ms: 25_000 };
const BY_OTHERS = { ...OF_THIRD, kind: "quarantinedBy", nodeIds: [1, 2] };

describe.each([
  { nodeId: 1, report: OF_THIRD },
  { nodeId: 3, report: BY_OTHERS },
])("on node $nodeId, the quarantine of node 3", ({ nodeId, report }) => {
  const state = status({ nodeId, nodes: [1, 2, 3].map((id) => node(id)), quarantines: [report] });

  it("is in the metrics", async () => {
    expect((await metricsText(state)).match(/^corosync_node_quarantined.*/gm)).toEqual([
      `corosync_node_quarantined{node_id="3",node="n3",kind="${report.kind}",harm="stalls",until="stable"} 1`,
    ]);
  });

  it("is on the page", () => {
    expect(pageCluster(state).nodes.map(({ quarantine }) => quarantine)).toEqual([
      undefined,
      undefined,
      expect.stringMatching(/^n3 is quarantined .* the ring stalled .* after 25\.0 s/),
    ]);
  });
});

describe("the doctor", () => {
  const causesOf = (difference: Difference) =>
    diagnose(evidence({ missing: [3], links: { "1-3": { failuresAgoMs: [5000] } }, ...difference })).causes;
  const unanswered = { "192.0.2.3": traffic(3, { pongs: 0 }) };

  it("names a quarantine once, and not the pings that the node has missed", () => {
    const majority = { quarantines: [OF_THIRD] };
    const reports = { 1: majority, 2: majority, 3: { quarantines: [BY_OTHERS] } };
    expect(causesOf({ reports, peers: unanswered })).toMatchObject([
      {
        name: "quarantine",
        text: expect.stringMatching(/^Node 3 \(n3\) is quarantined/),
        commands: [{ node: 3 }],
      },
    ]);
  });

  it("does not blame a node for staying in a ring of its own, which any loss of quorum can cause", () => {
    const reports = { 3: { quarantines: [{ ...BY_OTHERS, kind: "alone", harm: "partition" }] } };
    expect(causesOf({ reports, peers: unanswered })).toMatchObject([{ name: "one-way-link" }]);
  });

  it("names the blocked path of a quarantined node that has long answered no ping", () => {
    const difference = {
      reports: { 1: { quarantines: [OF_THIRD] } },
      links: { "1-3": { failuresAgoMs: [60_000] } },
    };
    expect(causesOf({ ...difference, peers: unanswered })).toMatchObject([
      { name: "one-way-link" },
      { name: "quarantine" },
    ]);
  });

  it("does not take a quarantine between two other nodes for a broken path", () => {
    const reports = { 2: { quarantines: [OF_THIRD] }, 3: {} };
    const links = { "1-3": { connected: true, pongs: 3 } };
    expect(causesOf({ reports, links })).toMatchObject([{ name: "quarantine" }]);
  });

  it("names the broken path first if that is the reason for the quarantine", () => {
    const reports = { 1: { quarantines: [{ ...OF_THIRD, harm: "partition" }] } };
    expect(causesOf({ reports, peers: unanswered })).toMatchObject([
      { name: "one-way-link" },
      { name: "quarantine" },
    ]);
  });
});
