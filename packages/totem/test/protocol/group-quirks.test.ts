import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { TotempgHeader } from "../../src/group/packer.ts";
import { TOTEM_BEHAVIOUR, type TotemBehaviour } from "../../src/totem-behaviour.ts";
import { LENGTH_BYTES, NO_FRAGMENT } from "../wire-layout.ts";
import { GroupEnd } from "./group-end.ts";

function bothSettings(name: keyof TotemBehaviour): { ours: TotemBehaviour; c: TotemBehaviour } {
  return { ours: TOTEM_BEHAVIOUR, c: { ...TOTEM_BEHAVIOUR, [name]: false } };
}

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

describe("the switches of the process-group layer", () => {
  it("sendLeftoversAfterSync (spec totem Q10): messages still queued when the synchronization ends are sent next", () => {
    const { ours, c } = bothSettings("sendLeftoversAfterSync");
    const sentAfterSync = (behaviour: TotemBehaviour) => {
      const end = new GroupEnd(1, behaviour);
      end.send("waiting");
      end.groups.acknowledgeTransition();
      return end.visit().length;
    };
    expect(sentAfterSync(ours)).toBe(1);
    expect(sentAfterSync(c)).toBe(0);
    // In C the next configuration change releases the message.
    const end = new GroupEnd(1, c);
    end.send("waiting");
    end.groups.acknowledgeTransition();
    end.change("transitional").change("regular");
    expect(end.visit().length).toBe(1);
  });

  it("skipToWholePacket (spec totem Q13): a fragment 1 does not end the skipping of a broken message", () => {
    const { ours, c } = bothSettings("skipToWholePacket");
    const delivered = (behaviour: TotemBehaviour) => {
      const end = new GroupEnd(1, behaviour);
      const packets = [
        packet({ fragmented: 1, pieces: [`${TO_GROUP}begin `] }),
        // This does not continue fragment 1, so the sender is skipped.
        packet({ fragmented: 2, continuation: 9, pieces: ["unrelated "] }),
        // In C this ends the skipping, and the receiver still expects fragment 1 to be continued.
        packet({ fragmented: 1, continuation: 2, pieces: ["more "] }),
        packet({ continuation: 1, pieces: ["end"] }),
        packet({ pieces: [`${TO_GROUP}whole`] }),
      ];
      for (const each of packets) end.groups.receive(2, each);
      return end.delivered;
    };
    expect(delivered(ours)).toEqual(["whole"]);
    expect(delivered(c)).toEqual(["begin unrelated more end", "whole"]);
  });

  it("skipToWholePacket (spec totem Q13): both settings skip the same data for a node that joins in mid-message", () => {
    const delivered = (behaviour: TotemBehaviour) => {
      const end = new GroupEnd(1, behaviour);
      const packets = [
        packet({ fragmented: 3, continuation: 2, pieces: ["middle"] }),
        packet({ fragmented: 1, continuation: 3, pieces: ["end", `${TO_GROUP}lost too, begun`] }),
        packet({ continuation: 1, pieces: ["and ended", `${TO_GROUP}lost with it`] }),
        packet({ pieces: [`${TO_GROUP}first heard`] }),
      ];
      for (const each of packets) end.groups.receive(2, each);
      return end.delivered;
    };
    for (const behaviour of Object.values(bothSettings("skipToWholePacket")))
      expect(delivered(behaviour)).toEqual(["first heard"]);
  });

  it("keepMessageInItsQueue (spec totem Q14): a message interrupted by a configuration change still arrives", () => {
    const { ours, c } = bothSettings("keepMessageInItsQueue");
    const long = "L".repeat(2000);
    const arrive = (behaviour: TotemBehaviour) => {
      const sender = new GroupEnd(1, behaviour);
      const receiver = new GroupEnd(2, behaviour);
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
      return receiver.delivered;
    };
    expect(arrive(ours)).toEqual(["of the synchronization", long, "after it", "and on"]);
    // In C the tail is sent in the queue whose assembly lacks the head, so the messages packed after it are lost too.
    // The orphaned head then breaks the first packet after the synchronization.
    expect(arrive(c)).toEqual(["and on"]);
  });
});
