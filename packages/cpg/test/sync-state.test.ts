import { readFileSync } from "node:fs";
import { u32 } from "@corosync/codec";
import { protocol } from "@corosync/cpg/internal";
import { describe, expect, it } from "vitest";
import { CpgNode } from "./cpg-node.ts";

interface Recorded {
  readonly ring: { readonly rep: number; readonly seq: number };
  readonly from_node: number;
  readonly hex: string;
  readonly expect: {
    readonly msg?: string;
    readonly old_members: number;
    readonly nodeids: number[];
    readonly entries: { readonly pid: number; readonly cpg_group: string }[];
  };
}

/** The length of the Totem group prefix that precedes each recorded message. */
const GROUP_A_BYTES = 5;
const FILES = [
  "sync-first-single-node",
  "sync-node-join",
  "sync-node-death",
  "sync-partition-merge",
  "sync-leave-during-sync",
];

function recorded(file: string): Recorded[] {
  const url = new URL(`./vectors/${file}.json`, import.meta.url);
  return JSON.parse(readFileSync(url, "utf8")).messages;
}

function isCpgState({ expect: { msg } }: Recorded): boolean {
  return msg === "downlist" || msg === "joinlist";
}

/** The recorded bytes. In a downlist, the uninitialized memory after the node ids is zeroed. */
function hexOf({ hex, expect: { msg, nodeids } }: Recorded): string {
  const bytes = Buffer.from(hex, "hex").subarray(GROUP_A_BYTES);
  if (msg === "downlist") bytes.fill(0, protocol.LEFT_NODES_AT + u32.size * nodeids.length);
  return bytes.toString("hex");
}

/** The messages that our engine multicasts as that node, given its processes and its previous ring's members. */
function sent({ ring, from_node: nodeId, expect: downlist }: Recorded, members: number[], own: Recorded[]) {
  const node = new CpgNode(undefined, nodeId);
  const processes = own.flatMap((message) => message.expect.entries ?? []);
  for (const { pid, cpg_group } of processes.reverse()) node.client(pid).join(cpg_group);
  node.flush();
  const sync = node.syncCallbacks();
  const others = members.filter((member) => member !== nodeId);
  const stayedCount = downlist.old_members - downlist.nodeids.length;
  const stayed = [nodeId, ...others].slice(0, stayedCount);
  const before = [...stayed, ...downlist.nodeids].sort();
  if (before.length > 0) {
    sync.init({ transitional: before, members: before, ringId: { representative: 1, sequence: 1 } });
    sync.activate();
  }
  sync.init({ transitional: stayed, members, ringId: { representative: ring.rep, sequence: ring.seq } });
  expect(sync.process()).toBe(true);
  return node.sent.map(({ bytes }) => Buffer.from(bytes).toString("hex"));
}

describe("a node's synchronization messages match those of C", () => {
  for (const file of FILES) {
    const messages = recorded(file);
    for (const downlist of messages.filter((message) => message.expect.msg === "downlist")) {
      const { ring, from_node } = downlist;
      const ofRing = messages.filter(
        (message) => message.ring.rep === ring.rep && message.ring.seq === ring.seq,
      );
      const senders = new Set(ofRing.map((message) => message.from_node));
      const members = [...senders].sort();
      const own = ofRing.filter((message) => message.from_node === from_node && isCpgState(message));
      const lists = own.length === 1 ? "a downlist alone, having no process" : "downlist and joinlist";
      it(`${file}, ring ${ring.rep}.${ring.seq}, node ${from_node}: ${lists}`, () => {
        expect(sent(downlist, members, own)).toEqual(own.map(hexOf));
      });
    }
  }
});

it("resumes sending after a full queue, without duplicates", () => {
  const node = new CpgNode();
  node.client(5).join("g");
  node.flush();
  const sync = node.syncCallbacks();
  sync.init({ transitional: [1], members: [1], ringId: { representative: 1, sequence: 4 } });
  node.room = 0;
  expect(sync.process()).toBe(false);
  node.room = 10;
  expect(sync.process()).toBe(true);
  expect(node.sent.map(({ fn }) => fn)).toEqual([protocol.RING_FN.downlist, protocol.RING_FN.joinlist]);
});
