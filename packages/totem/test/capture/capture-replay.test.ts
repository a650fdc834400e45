import { assert, describe, expect, it } from "vitest";
import { TOTEM_BEHAVIOUR } from "../../src/totem-behaviour.ts";
import { CAPTURE_CASES } from "./capture-cases.ts";
import { CapturedNode } from "./captured-node.ts";
import { captureNames } from "./captures.ts";

/** How an encapsulated mcast begins as text: magic 70c0, version 03, type 01, encapsulated 01. */
const RECOVERED_MCAST = "mcast 70c0030101";

/**
 * Captures that a ring cannot replay. wire.test.ts still checks that each of their packets decodes, and encodes to the
 * same bytes.
 */
const NOT_REPLAYED: Readonly<Record<string, string>> = {
  "udp-mcast": "shows no token: when the nodes had their visits is not known",
  "udpu-big-endian-peer": "the peer writes big-endian, which our ring refuses",
};

/**
 * Our ring, set to C's behaviour, replaces a C node in a capture. It receives the same packets, has the same messages
 * queued at each token visit, and must send the same bytes.
 */
describe("captures of the C daemon, replayed (spec totem 21)", () => {
  for (const { name, ...options } of CAPTURE_CASES) {
    const part = options.fromMs === undefined ? "" : ` from ${options.fromMs} ms`;
    it(`${name}: our ring sends what node ${options.node} sent${part}`, () => {
      const { ours, theirs } = new CapturedNode(name, options).replay();
      expect(theirs.length).toBeGreaterThan(0);
      // The capture may end before the C node has answered the last packet.
      expect(ours.length - theirs.length).toBeLessThanOrEqual(1);
      expect(ours.slice(0, theirs.length)).toEqual(theirs);
    });
  }

  it("cover all captures except those listed here with a reason", () => {
    const replayed = new Set(CAPTURE_CASES.map(({ name }) => name));
    expect([...replayed, ...Object.keys(NOT_REPLAYED)].sort()).toEqual(captureNames().sort());
  });

  it("our own behaviour sends less in recovery: what another member sent is not sent again (spec totem Q7)", () => {
    const options = CAPTURE_CASES.find(({ name, node }) => name === "udpu-recovery" && node === 2);
    assert(options !== undefined);
    const recovered = (texts: readonly string[]): number =>
      texts.filter((text) => text.startsWith(RECOVERED_MCAST)).length;
    const { ours, theirs } = new CapturedNode("udpu-recovery", options, TOTEM_BEHAVIOUR).replay();
    expect(recovered(theirs)).toBe(12);
    expect(recovered(ours)).toBe(6);
  });
});
