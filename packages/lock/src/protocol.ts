// The requests, answers, events and ring messages of the lock service. Requests and ring messages have a header of 16
// bytes, answers and events one of 24. A lock's name follows the fields, in up to 255 bytes of UTF-8.
import { CodecError, type Field, i32, list, type Struct, struct, u32, u64, u64Bits } from "@corosync/codec";
import type { Formats } from "@corosync/engine";
import { stampRequest } from "@corosync/engine";
import type { Voters } from "@corosync/engine/internal";

/** The limit on claims in a ring, far above normal use. A claim beyond it is lost at once. */
export const CLAIMS_MAX = 100_000;
/** The maximum number of locks that the clients of one node may hold or wait for. */
export const REQUESTS_MAX = 16_384;
/** The maximum length of a lock's name in UTF-8. */
export const NAME_BYTES_MAX = 255;

/** The formats of the ring messages. Release 0.3.0 stamps its messages of format 2 as format 1. */
export const LOCK_FORMATS: Formats = { oldest: 2, newest: 2, alias: 1 };
/** The formats of the programs' requests. */
export const LOCK_REQUEST_FORMATS: Formats = { oldest: 1, newest: 1 };

/** Drops a leading byte order mark. All members must do so, or they would disagree about a lock's name. */
const decoder = new TextDecoder();

/** One kind of message. */
export interface Format<T> {
  readonly id: number;
  encode(value: T): Uint8Array;
  /** @throws CodecError if the message is too short, or a field is out of range */
  decode(bytes: Uint8Array): T;
}

const boolean: Field<boolean> = {
  size: u32.size,
  read: (view, at) => u32.read(view, at) !== 0,
  write: (view, at, value) => u32.write(view, at, Number(value)),
};

/** A fencing token, or 0 for none. It is below 2^63, so that the next ones fit as well. */
const token: Field<bigint> = {
  ...u64Bits,
  read(view, at) {
    const value = u64Bits.read(view, at);
    if (value >> 63n !== 0n) throw new CodecError("lock message", "token", `${value} is 2^63 or more`);
    return value;
  },
};

/** What a program asks of its node. It numbers its requests for locks, and must not use a number twice. */
export const REQUEST = {
  acquire: requestWithName(
    0,
    struct("lock acquire request", 24, { number: [16, u32], waits: [20, boolean] }),
  ),
  release: unnamed(1, struct("lock release request", 20, { number: [16, u32] })),
  status: requestWithName(2, struct("lock status request", 16, {})),
  /** The answer to the event `due`. The time is that of the program's clock, and identifies the renewal. */
  renew: unnamed(3, struct("lock renew request", 24, { askedAtMs: [16, u64] })),
};

const statusAnswer = struct("lock status answer", 40, {
  nodeId: [24, u32],
  waiting: [28, u32],
  token: [32, token],
});

/** The answer to `status`: the holder's node and token, both 0 if there is none, and how many requests wait. */
export const STATUS_ANSWER = unnamed(REQUEST.status.id, statusAnswer);

/** Why the ring grants no locks, as UTF-8 that follows a header or an answer. The text is empty while locks are granted. */
export const REFUSAL = {
  /** Sent to a program that has asked for a lock, whenever the text changes. */
  event: explained(4, struct("lock refusal event", 24, {})),
  statusAnswer: explained(STATUS_ANSWER.id, statusAnswer),
};

/** What a node tells a program. */
export const EVENT = {
  granted: unnamed(0, struct("lock granted event", 40, { number: [24, u32], token: [32, token] })),
  /** The token is 0 if the request never had the lock. */
  lost: unnamed(1, struct("lock lost event", 40, { number: [24, u32], token: [32, token] })),
  /** The program's lease lasts for `durationMs` from the time at which it asked. */
  renewed: unnamed(2, struct("lock renewed event", 36, { askedAtMs: [24, u64], durationMs: [32, u32] })),
  due: unnamed(3, struct("lock due event", 24, {})),
};

/** A request for a lock is identified by its node, the connection there, and its number. */
const REQUEST_KEY = { client: [16, u32], number: [20, u32] } as const;

/** The part of a member's state that concerns the majority; see lock-majority.ts. */
export interface MajorityReport {
  /** Whether an administrator has forced the ring to continue without a majority. */
  readonly isForced: boolean;
  /** Whether the ring is forced, or is a majority of the nodelists of the sender's last ring that granted locks. */
  readonly ofFormerLists: boolean;
  /** The sender's nodelist. It is empty if the nodes are not known, or if quorum alone decides. */
  readonly voters: Voters;
}

/** The fixed fields of a `MajorityReport`, which are followed by `count` voters. */
const majorityReport = struct("lock majority", 12, {
  isForced: [0, boolean],
  ofFormerLists: [4, boolean],
  count: [8, u32],
});
const voter = struct("lock voter", 8, { nodeId: [0, u32], votes: [4, u32] });

/** What the nodes multicast. */
export const MESSAGE = {
  acquire: named(0, struct("lock acquire", 28, { ...REQUEST_KEY, waits: [24, boolean] })),
  /** The token is 0 and the name is empty, unless the request has had the lock. */
  release: named(1, struct("lock release", 32, { ...REQUEST_KEY, token: [24, token] })),
  /** In a synchronization, a request of one of the sender's programs. */
  claim: named(
    2,
    struct("lock claim", 56, {
      ...REQUEST_KEY,
      waits: [24, boolean],
      /** What is left of the lease of the sender's programs. */
      leaseLeftMs: [28, u32],
      /** The sequence of the ring that is being synchronized. */
      ring: [32, u64],
      /** Waiting requests get a lock in the order of their positions. */
      position: [40, u64Bits],
      token: [48, token],
    }),
  ),
  /** The last message of a node's synchronization. It is sent again when quorum, the nodelist or a force changes. */
  state: withMajority(
    3,
    struct("lock state", 56, {
      ring: [16, u64],
      /** The last ring in which the sender could see locks granted. */
      lastGrantingRing: [24, u64],
      highestToken: [32, token],
      /** Whether the sender is quorate, and its ring is either forced or a majority of its nodelist. */
      isQuorate: [40, boolean],
      /** Whether the sender has been in a ring that granted locks, and no member has left since. */
      isIntact: [44, boolean],
      /** The length of the leases that the sender confirms. */
      leaseMs: [48, u32],
      /** For how long the sender is sure that no lease has been forgotten. */
      knownForMs: [52, u32],
    }),
  ),
  renew: unnamed(4, struct("lock renew", 32, { client: [16, u32], askedAtMs: [24, u64] })),
  /** Each member's answer to the `renew` of node `nodeId`. */
  confirm: unnamed(
    5,
    struct("lock confirm", 36, {
      client: [16, u32],
      nodeId: [20, u32],
      askedAtMs: [24, u64],
      durationMs: [32, u32],
    }),
  ),
  /** In a synchronization, the lease of a former holder that may not know that it has lost its lock. */
  lease: named(6, struct("lock lease", 28, { token: [16, token], leftMs: [24, u32] })),
};

/** The fields of a kind of ring message. */
export type Message<Kind extends keyof typeof MESSAGE> = ReturnType<(typeof MESSAGE)[Kind]["decode"]>;

/** A request for a lock that the ring has delivered. Its token is 0 while it waits. */
export type Claim = Readonly<Message<"acquire"> & { nodeId: number; position: bigint }> & { token: bigint };

const requestHeader = struct("request header", 16, { id: [0, i32], size: [8, i32] });

/** Writes the header of a request. The service host replaces it in all other messages. */
function withHeader(id: number, bytes: Uint8Array): Uint8Array {
  requestHeader.encodeInto({ id, size: bytes.length }, bytes);
  return stampRequest(bytes, LOCK_REQUEST_FORMATS);
}

function unnamed<T>(id: number, layout: Struct<T>): Format<T> {
  return {
    id,
    encode: (value) => withHeader(id, layout.encode(value)),
    decode: (bytes) => layout.decode(bytes),
  };
}

function withMajority<T>(id: number, layout: Struct<T>): Format<T & { majority: MajorityReport }> {
  const votersAt = layout.size + majorityReport.size;
  return {
    id,
    encode(value) {
      const { voters } = value.majority;
      const bytes = layout.encode(value, majorityReport.size + voters.length * voter.size);
      majorityReport.encodeInto({ ...value.majority, count: voters.length }, bytes, layout.size);
      for (const [at, one] of voters.entries()) voter.encodeInto(one, bytes, votersAt + at * voter.size);
      return withHeader(id, bytes);
    },
    decode(bytes) {
      const value = layout.decode(bytes);
      const { count, ...flags } = majorityReport.decode(bytes, layout.size);
      return { ...value, majority: { ...flags, voters: list(voter, bytes, votersAt, count) } };
    },
  };
}

function explained<T>(id: number, layout: Struct<T>): Format<T & { refusal: string }> {
  return {
    id,
    encode: (value) => withHeader(id, encodeWithText(layout, value, value.refusal)),
    decode: (bytes) => ({ ...layout.decode(bytes), refusal: decoder.decode(bytes.subarray(layout.size)) }),
  };
}

function encodeWithText<T>(layout: Struct<T>, value: T, text: string): Uint8Array {
  const tail = new TextEncoder().encode(text);
  const bytes = layout.encode(value, tail.length);
  bytes.set(tail, layout.size);
  return bytes;
}

/** Refuses a name whose bytes the ring messages would not preserve, because it could be confused with another name. */
function requestWithName<T>(id: number, layout: Struct<T>): Format<T & { name: string }> {
  const format = named(id, layout);
  return {
    ...format,
    decode(bytes) {
      const request = format.decode(bytes);
      const [sent, kept] = [bytes.subarray(layout.size), new TextEncoder().encode(request.name)];
      if (kept.length === sent.length && kept.every((byte, at) => byte === sent[at])) return request;
      throw new CodecError(layout.name, "name", "is not UTF-8, or begins with a byte order mark");
    },
  };
}

function named<T>(id: number, layout: Struct<T>): Format<T & { name: string }> {
  return {
    id,
    encode: (value) => withHeader(id, encodeWithText(layout, value, value.name)),
    decode(bytes) {
      const name = bytes.subarray(layout.size);
      if (name.length > NAME_BYTES_MAX) throw new CodecError(layout.name, "name", `has ${name.length} bytes`);
      return { ...layout.decode(bytes), name: decoder.decode(name) };
    },
  };
}
