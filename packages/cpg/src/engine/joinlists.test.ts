import { ByteSpan } from "@corosync/codec";
import { responseHeader } from "@corosync/engine";
import { expect, it } from "vitest";
import { cpgName, groupText } from "../protocol/cpg-name.ts";
import { encodeJoinlist, joinlistEntryAt } from "../protocol/ring-messages.ts";
import { Joinlists } from "./joinlists.ts";

const OWN_NODE_ID = 1;
const name = (text: string) => new TextEncoder().encode(text);

function listed(lists: Joinlists): string[] {
  const entries: string[] = [];
  lists.forEachLatestFirst(OWN_NODE_ID, (nodeId, pid, message, nameAt) => {
    const group = cpgName.read(message.view, message.offset + nameAt);
    entries.push(`${nodeId}/${pid} ${groupText(group)}`);
  });
  return entries;
}

it("skips processes that have left, matched by node, pid and group", () => {
  const lists = new Joinlists();
  const entries = [
    { pid: 7, name: name("a") },
    { pid: 8, name: name("b") },
    { pid: 7, name: name("ab") },
  ];
  for (const nodeId of [1, 2, 3]) lists.add(nodeId, new ByteSpan(encodeJoinlist(entries)));
  lists.drop(2, 7, name("a"));
  lists.drop(3, 8, name("a"));
  lists.drop(3, 7, name("ab"));
  expect(listed(lists)).toEqual(["3/8 b", "3/7 a", "2/7 ab", "2/8 b"]);
});

it("stores only the entries of a message", () => {
  const lists = new Joinlists();
  const long = new Uint8Array(1024 * 1024);
  long.set(encodeJoinlist([{ pid: 7, name: name("a") }]));
  const kept: number[] = [];
  const bare = new Uint8Array(1024 * 1024);
  new DataView(bare.buffer).setInt32(responseHeader.at.size, responseHeader.size, true);
  for (const message of [long, bare]) lists.add(2, new ByteSpan(message));
  lists.forEachLatestFirst(OWN_NODE_ID, (_nodeId, _pid, { bytes }) => kept.push(bytes.buffer.byteLength));
  expect(kept).toEqual([joinlistEntryAt(1)]);
});

it("skips thousands of departed processes when departures exceed the limit", { tags: "slow" }, () => {
  const lists = new Joinlists();
  const entries = Array.from({ length: 5000 }, (_, pid) => ({ pid, name: name("a") }));
  lists.add(2, new ByteSpan(encodeJoinlist(entries)));
  for (let pid = 1; pid < 200_000; pid++) lists.drop(2, pid, name("a"));
  expect(listed(lists)).toEqual(["2/0 a"]);
});
