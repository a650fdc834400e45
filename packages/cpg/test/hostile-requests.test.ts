import { protocol } from "@corosync/cpg/internal";
import { encodeRequest, requestHeader } from "@corosync/engine";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { AGREED, CpgNode, type CpgTestClient, nameBytes } from "./cpg-node.ts";
import {
  INVALID_PARAM,
  LIBRARY,
  NAME_TOO_LONG,
  NO_RESOURCES,
  NOT_EXIST,
  NOT_SUPPORTED,
  OK,
  TOO_BIG,
} from "./result-codes.ts";

const { ITERATION_TYPE, PARTIAL_TYPE, REQUEST_ID, RESPONSE_ID, RING_FN } = protocol;

/** The offsets of fields in requests. */
const AT = {
  nameLength: 16,
  pid: 152,
  flags: 160,
  iterationType: 152,
  guarantee: 24,
  messageLength: 32,
  fragmentLength: 40,
  fragmentType: 48,
};

/** A request of `size` bytes, filled with 0xff after its header. `fields` maps offsets to u32 values. */
function raw(id: number, size: number, fields: Record<number, number> = {}): Uint8Array {
  const bytes = new Uint8Array(size).fill(0xff);
  requestHeader.encodeInto({ id, size }, bytes);
  const view = new DataView(bytes.buffer);
  for (const [at, value] of Object.entries(fields)) view.setUint32(Number(at), value, true);
  return bytes;
}

function member(node: CpgNode, pid = 5): CpgTestClient {
  const client = node.client(pid);
  client.join("g");
  node.flush();
  return client;
}

/** Sends a request and returns the id and error of its response. */
function answer(client: CpgTestClient, request: Uint8Array): { id: number; error: number } {
  const before = client.responses.length;
  client.request(request);
  expect(client.responses).toHaveLength(before + 1);
  const { id, error } = client.response();
  return { id, error };
}

describe("a request that is too short for its fields", () => {
  const cases = [
    {
      name: "join",
      id: REQUEST_ID.join,
      size: protocol.joinRequest.size,
      responseId: RESPONSE_ID.join,
      error: INVALID_PARAM,
    },
    {
      name: "leave",
      id: REQUEST_ID.leave,
      size: protocol.leaveRequest.size,
      responseId: RESPONSE_ID.leave,
      error: INVALID_PARAM,
    },
    {
      name: "membership_get",
      id: REQUEST_ID.membershipGet,
      size: protocol.membershipGetRequest.size,
      responseId: RESPONSE_ID.membershipGet,
      error: INVALID_PARAM,
    },
    {
      name: "iteration_initialize",
      id: REQUEST_ID.iterationInitialize,
      size: protocol.iterationInitializeRequest.size,
      responseId: RESPONSE_ID.iterationInitialize,
      error: INVALID_PARAM,
    },
    {
      name: "iteration_next",
      id: REQUEST_ID.iterationNext,
      size: protocol.iterationRequest.size,
      responseId: RESPONSE_ID.iterationNext,
      error: LIBRARY,
    },
    {
      name: "iteration_finalize",
      id: REQUEST_ID.iterationFinalize,
      size: protocol.iterationRequest.size,
      responseId: RESPONSE_ID.iterationFinalize,
      error: LIBRARY,
    },
    {
      name: "partial_mcast",
      id: REQUEST_ID.partialMcast,
      size: protocol.partialMcastRequest.size,
      responseId: RESPONSE_ID.partialSend,
      error: INVALID_PARAM,
    },
  ];
  for (const { name, id, size, responseId, error } of cases)
    it(`${name}: is refused at every length, and nothing is multicast`, () => {
      const node = new CpgNode();
      const client = member(node);
      for (let length = requestHeader.size; length < size; length++)
        expect(answer(client, raw(id, length)), `${length} bytes`).toEqual({ id: responseId, error });
      expect(node.sent).toEqual([]);
    });

  it("mcast: is dropped and logged, since it has no response", () => {
    const node = new CpgNode();
    const client = member(node);
    for (let length = requestHeader.size; length < protocol.mcastRequest.size; length++)
      expect(client.request(raw(REQUEST_ID.mcast, length))).toBeNull();
    expect(node.sent).toEqual([]);
    expect(node.log).toHaveLength(protocol.mcastRequest.size - requestHeader.size);
    expect(node.log[0]).toBe("warning A client's multicast request of 16 bytes is malformed");
  });
});

describe("the length of a name", () => {
  for (const length of [protocol.CPG_NAME_MAX_BYTES + 1, 0x8000_0000, 0xffff_ffff])
    it(`of ${length}: is refused in join, leave, membership_get and iteration_initialize`, () => {
      const node = new CpgNode();
      const client = member(node);
      const fields = { [AT.nameLength]: length };
      const join = raw(REQUEST_ID.join, protocol.joinRequest.size, fields);
      expect(answer(client, join)).toEqual({ id: RESPONSE_ID.join, error: NAME_TOO_LONG });
      const leave = raw(REQUEST_ID.leave, protocol.leaveRequest.size, fields);
      expect(answer(client, leave)).toEqual({ id: RESPONSE_ID.leave, error: NAME_TOO_LONG });
      const membershipGet = raw(REQUEST_ID.membershipGet, protocol.membershipGetRequest.size, fields);
      expect(answer(client, membershipGet)).toEqual({ id: RESPONSE_ID.membershipGet, error: NAME_TOO_LONG });
      const iteration = raw(REQUEST_ID.iterationInitialize, protocol.iterationInitializeRequest.size, {
        [AT.nameLength]: length,
        [AT.iterationType]: ITERATION_TYPE.oneGroup,
      });
      expect(answer(client, iteration)).toEqual({
        id: RESPONSE_ID.iterationInitialize,
        error: INVALID_PARAM,
      });
      expect(node.sent).toEqual([]);
    });

  it("is ignored for an iteration without a name", () => {
    const client = member(new CpgNode());
    for (const type of [ITERATION_TYPE.nameOnly, ITERATION_TYPE.all]) {
      const request = raw(REQUEST_ID.iterationInitialize, protocol.iterationInitializeRequest.size, {
        [AT.nameLength]: 0xffff_ffff,
        [AT.iterationType]: type,
      });
      expect(answer(client, request)).toEqual({ id: RESPONSE_ID.iterationInitialize, error: OK });
    }
  });
});

describe("join", () => {
  it("accepts any pid and any flags, and uses only bit 0", () => {
    const node = new CpgNode();
    const client = node.client(0);
    const request = raw(REQUEST_ID.join, protocol.joinRequest.size, {
      [AT.nameLength]: 1,
      [AT.pid]: 0xffff_ffff,
      [AT.flags]: 0xffff_fffe,
    });
    expect(answer(client, request)).toEqual({ id: RESPONSE_ID.join, error: OK });
    expect(protocol.procChange.decode(node.sent[0]!.bytes).pid).toBe(0xffff_ffff);
    node.flush();
    expect(client.events).toHaveLength(1);
  });
});

describe("leave", () => {
  it("uses the connection's own pid and cannot evict another process", () => {
    const node = new CpgNode();
    member(node, 5);
    const client = member(node, 6);
    const fields = { name: nameBytes("g"), pid: 5 };
    const request = encodeRequest(REQUEST_ID.leave, protocol.leaveRequest, fields);
    expect(client.request(request)).toBe(OK);
    expect(protocol.procChange.decode(node.sent[0]!.bytes).pid).toBe(6);
  });
});

describe("mcast", () => {
  for (const { what, claimed } of [
    { what: "one byte more than there is", claimed: 4 },
    { what: "almost 4 GiB", claimed: 0xffff_ffff },
    { what: "2 GiB, which is negative as an int32", claimed: 0x8000_0000 },
  ])
    it(`that claims ${what} is dropped and logged`, () => {
      const node = new CpgNode();
      const client = member(node);
      client.mcast(nameBytes("abc"), claimed);
      expect(node.sent).toEqual([]);
      expect(node.log).toEqual(["warning A client's multicast request of 43 bytes is malformed"]);
    });

  it("that declares fewer bytes than it has sends only those", () => {
    const node = new CpgNode();
    const client = member(node);
    client.mcast(nameBytes("abc"), 2);
    expect(node.sent[0]!.bytes).toHaveLength(protocol.mcastHeader.size + 2);
  });

  it("above the maximum length is dropped and logged", () => {
    const node = new CpgNode();
    member(node).mcast(new Uint8Array(protocol.MAX_ATOMIC_MESSAGE_BYTES + 1));
    expect(node.sent).toEqual([]);
    expect(node.log).toEqual(["warning A client's multicast of 1047553 bytes is too long and was dropped"]);
  });

  it("is sent with agreed delivery, whatever guarantee it requests", () => {
    const node = new CpgNode();
    const client = member(node);
    for (const guarantee of [0, 3, 4, 0xffff_ffff])
      client.request(
        raw(REQUEST_ID.mcast, protocol.mcastRequest.size + 1, {
          [AT.guarantee]: guarantee,
          [AT.messageLength]: 1,
        }),
      );
    expect(node.sent).toHaveLength(4);
  });
});

describe("partial_mcast", () => {
  const partial = (fields: { type?: number; message?: number; fragment?: number; bytes?: number }) => {
    const { type = PARTIAL_TYPE.first, message = 100, fragment = 10, bytes = 10 } = fields;
    return raw(REQUEST_ID.partialMcast, protocol.partialMcastRequest.size + bytes, {
      [AT.guarantee]: AGREED,
      [AT.messageLength]: message,
      [AT.fragmentLength]: fragment,
      [AT.fragmentType]: type,
    });
  };
  const cases: [what: string, request: Uint8Array, error: number][] = [
    ["claims a fragment longer than its bytes", partial({ fragment: 11 }), INVALID_PARAM],
    ["claims a fragment of 4 GiB", partial({ fragment: 0xffff_ffff }), INVALID_PARAM],
    ["has a fragment longer than its message", partial({ message: 9 }), INVALID_PARAM],
    ["has type 0", partial({ type: 0 }), INVALID_PARAM],
    ["has type 4", partial({ type: 4 }), INVALID_PARAM],
    ["has type 2^32 - 1", partial({ type: 0xffff_ffff }), INVALID_PARAM],
    [
      "has a fragment above the longest message",
      partial({
        fragment: protocol.MAX_ATOMIC_MESSAGE_BYTES + 1,
        bytes: protocol.MAX_ATOMIC_MESSAGE_BYTES + 1,
        message: 2_000_000,
      }),
      TOO_BIG,
    ],
  ];
  for (const [what, request, error] of cases)
    it(`that ${what} is refused`, () => {
      const node = new CpgNode();
      const client = member(node);
      expect(answer(client, request)).toEqual({ id: RESPONSE_ID.partialSend, error });
      expect(node.sent).toEqual([]);
    });

  it("from a connection without a group is refused", () => {
    const node = new CpgNode();
    const client = node.client(1);
    expect(answer(client, partial({}))).toEqual({ id: RESPONSE_ID.partialSend, error: NOT_EXIST });
  });
});

describe("iterations", () => {
  const open = (client: CpgTestClient, type: number) =>
    client.request(
      encodeRequest(REQUEST_ID.iterationInitialize, protocol.iterationInitializeRequest, { type }),
    );

  for (const type of [0, 4, 7, 0xffff_ffff])
    it(`of type ${type} are refused`, () => {
      const client = member(new CpgNode());
      expect(open(client, type)).toBe(INVALID_PARAM);
    });

  it("are limited to 64 per connection", () => {
    const client = member(new CpgNode());
    for (let i = 0; i < 64; i++) expect(open(client, ITERATION_TYPE.all)).toBe(OK);
    expect(open(client, ITERATION_TYPE.all)).toBe(NO_RESOURCES);
  });

  it("reject handles of other connections and guessed handles", () => {
    const node = new CpgNode();
    const client = member(node);
    open(client, ITERATION_TYPE.all);
    const { handle } = protocol.iterationInitializeResponse.decode(client.lastResponse());
    const next = (who: CpgTestClient, value: bigint) =>
      who.request(encodeRequest(REQUEST_ID.iterationNext, protocol.iterationRequest, { handle: value }));
    expect(next(node.client(9), handle)).toBe(LIBRARY);
    // The lower 32 bits of a handle are its slot, and the upper 32 bits are a random check value.
    const wrongCheck = handle ^ (1n << 32n);
    const nextSlot = handle + 1n;
    const slotOutOfRange = handle | 0xffff_ff00n;
    for (const guess of [0n, wrongCheck, nextSlot, slotOutOfRange, 0xffff_ffff_ffff_ffffn])
      expect(next(client, guess), `${guess}`).toBe(LIBRARY);
    expect(next(client, handle)).toBe(OK);
  });
});

describe("zero copy", () => {
  for (const { name, id } of [
    { name: "zc_alloc", id: REQUEST_ID.zcAlloc },
    { name: "zc_free", id: REQUEST_ID.zcFree },
    { name: "zc_execute", id: REQUEST_ID.zcExecute },
  ])
    it(`${name}: is not supported, whatever its path, size and address (5.4)`, () => {
      const client = member(new CpgNode());
      for (const size of [16, 24, 32, 152])
        expect(answer(client, raw(id, size))).toEqual({ id: RESPONSE_ID.zeroCopy, error: NOT_SUPPORTED });
    });

  it("removes the buffer file that libcpg leaves behind", () => {
    const node = new CpgNode();
    const request = raw(REQUEST_ID.zcAlloc, protocol.zeroCopyAllocRequest.size);
    request.set(nameBytes("/dev/shm/a buffer\0"), protocol.zeroCopyAllocRequest.at.path);
    const client = member(node);
    expect(answer(client, request)).toEqual({ id: RESPONSE_ID.zeroCopy, error: NOT_SUPPORTED });
    expect(node.removed).toEqual(["/dev/shm/a buffer of 1000"]);
  });
});

describe("arbitrary client bytes", () => {
  it("get one response, or none for mcast, and never throw", async () => {
    const node = new CpgNode();
    const client = member(node);
    const highestId = REQUEST_ID.partialMcast;
    await fc.assert(
      fc.property(
        fc.nat(highestId),
        fc.uint8Array({ minLength: requestHeader.size, maxLength: 260 }),
        (id, bytes) => {
          requestHeader.encodeInto({ id, size: bytes.length }, bytes.subarray(0, requestHeader.size));
          const other = node.client(6);
          for (const one of [other, client]) {
            const before = one.responses.length;
            one.request(bytes);
            expect(one.responses.length - before).toBe(id === REQUEST_ID.mcast ? 0 : 1);
          }
          other.close();
          expect(node.sent.every(({ fn }) => fn !== RING_FN.joinlist)).toBe(true);
        },
      ),
    );
  });
});
