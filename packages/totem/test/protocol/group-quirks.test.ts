import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { TotempgHeader } from "../../src/group/totempg-packet.ts";
import { LENGTH_BYTES, NO_FRAGMENT } from "../wire-layout.ts";
import { GroupEnd } from "./group-end.ts";

interface PacketFields {
  readonly fragmented?: number;
  readonly continuation?: number;
  readonly pieces: readonly string[];
}

/** A totempg packet of these pieces (spec totem 14.1). */
function packet({ fragmented = NO_FRAGMENT, continuation = NO_FRAGMENT, pieces }: PacketFields): ByteSpan {
  const data = Buffer.from(pieces.join(""), "latin1");
  const dataAt = TotempgHeader.lengthsAt + LENGTH_BYTES * pieces.length;
  const bytes = new Uint8Array(dataAt + data.length);
  const view = new DataView(bytes.buffer);
  view.setUint8(TotempgHeader.fragmentedAt, fragmented);
  view.setUint8(TotempgHeader.continuationAt, continuation);
  view.setUint16(TotempgHeader.countAt, pieces.length, true);
  pieces.forEach((piece, i) => {
    view.setUint16(TotempgHeader.lengthsAt + LENGTH_BYTES * i, piece.length, true);
  });
  bytes.set(data, dataAt);
  return new ByteSpan(bytes);
}

/** The prefix of a message to the group "a" (spec totem 14.2). */
const TO_GROUP = "\x01\x00\x01\x00a";

function deliveredFrom(packets: readonly ByteSpan[]): readonly string[] {
  const end = new GroupEnd(1);
  for (const each of packets) end.groups.receive(2, each);
  return end.delivered;
}

it("reports each packet that it cannot assemble (spec totem 14.5)", () => {
  const end = new GroupEnd(1);
  end.groups.receive(2, packet({ fragmented: 3, continuation: 2, pieces: ["middle"] }));
  end.groups.receive(2, packet({ continuation: 3, pieces: ["end"] }));
  end.groups.receive(2, packet({ pieces: [`${TO_GROUP}whole`] }));
  expect(end.discards).toEqual(["2 mismatch", "2 mismatch"]);
});

describe("defects of C in the process-group layer", () => {
  it("messages still queued when the synchronization ends are sent next (spec totem Q10)", () => {
    const end = new GroupEnd(1);
    end.send("waiting");
    end.groups.acknowledgeTransition();
    expect(end.visit().length).toBe(1);
  });

  it("a fragment 1 does not end the skipping of a broken message (spec totem Q13)", () => {
    const packets = [
      packet({ fragmented: 1, pieces: [`${TO_GROUP}begin `] }),
      // This does not continue fragment 1, so the sender is skipped.
      packet({ fragmented: 2, continuation: 9, pieces: ["unrelated "] }),
      // In C this ends the skipping, and the receiver still expects fragment 1 to be continued.
      packet({ fragmented: 1, continuation: 2, pieces: ["more "] }),
      packet({ continuation: 1, pieces: ["end"] }),
      packet({ pieces: [`${TO_GROUP}whole`] }),
    ];
    expect(deliveredFrom(packets)).toEqual(["whole"]);
  });

  it("a node that joins in mid-message skips the same data as in C (spec totem Q13)", () => {
    const packets = [
      packet({ fragmented: 3, continuation: 2, pieces: ["middle"] }),
      packet({ fragmented: 1, continuation: 3, pieces: ["end", `${TO_GROUP}lost too, begun`] }),
      packet({ continuation: 1, pieces: ["and ended", `${TO_GROUP}lost with it`] }),
      packet({ pieces: [`${TO_GROUP}first heard`] }),
    ];
    expect(deliveredFrom(packets)).toEqual(["first heard"]);
  });

  it("a message interrupted by a configuration change still arrives (spec totem Q14)", () => {
    const long = "L".repeat(2000);
    const sender = new GroupEnd(1);
    const receiver = new GroupEnd(2);
    const both = [sender, receiver];
    for (const end of both) end.groups.acknowledgeTransition();
    sender.send(long);
    for (const sent of sender.visit(1)) receiver.groups.receive(1, sent);
    for (const end of both) end.change("transitional").change("regular");
    sender.send("of the synchronization");
    for (const sent of sender.visit()) receiver.groups.receive(1, sent);
    for (const end of both) end.groups.acknowledgeTransition();
    for (const text of ["after it", "and on"]) {
      sender.send(text);
      for (const sent of sender.visit()) receiver.groups.receive(1, sent);
    }
    expect(receiver.delivered).toEqual(["of the synchronization", long, "after it", "and on"]);
  });
});
