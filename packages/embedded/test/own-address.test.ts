import { afterEach, describe, expect, it, vi } from "vitest";
import { ownAddress, watchOwnAddress } from "../src/own-address.ts";
import { parsePeer } from "../src/peer-list.ts";

const SELF = parsePeer("web-0", "self");
/** Reserved for documentation, so no machine has it. */
const ELSEWHERE = "198.51.100.77";

/** A host with this name and these addresses. Any in 127.0.0.0/8 can be bound. */
const host = (lookup: () => Promise<readonly string[]>, name = "other", addresses = ["127.0.0.9"]) => ({
  lookup,
  hostname: () => name,
  localAddresses: () =>
    addresses.map((address) => ({ address, prefixBits: 8, interfaceName: "eth0", isOnLoopback: false })),
});

afterEach(() => void vi.useRealTimers());

it("prefers IPv4 when a name has both families, and skips addresses of other machines", async () => {
  const warn = vi.fn();
  const machine = host(async () => ["::1", ELSEWHERE, "127.0.0.1"]);
  expect(await ownAddress(SELF, [SELF], warn, machine)).toBe("127.0.0.1");
});

describe.concurrent("a pod whose name may still have its old address", () => {
  const pod = parsePeer("web-0.web", "self");
  const stale = Promise.resolve([ELSEWHERE]);
  const right = Promise.resolve(["127.0.0.1"]);
  const never = new Promise<string[]>(() => undefined);

  /** @param answers the results of successive lookups */
  function find(answers: Promise<string[]>[], hostName = "web-0", addresses?: string[]) {
    const machine = host(() => answers.shift() ?? never, hostName, addresses);
    return ownAddress(pod, [pod], vi.fn(), machine);
  }

  it("takes the only address of its host if the answer is stale", async () => {
    expect(await find([stale])).toBe("127.0.0.9");
    expect(await find([stale], "web-0", ["fd00::9", "127.0.0.9"])).toBe("127.0.0.9");
  });

  it("takes the only address of its host if the lookup hangs", { tags: "slow" }, async () => {
    expect(await find([never])).toBe("127.0.0.9");
  });

  it("prefers an answer that is an address of this machine", async () => {
    expect(await find([right])).toBe("127.0.0.1");
  });

  it("waits for the right answer if the host has another name", async () => {
    expect(await find([stale, right], "web")).toBe("127.0.0.1");
  });

  it("waits for the right answer if the host has several addresses", async () => {
    expect(await find([stale, right], "web-0", ["127.0.0.8", "127.0.0.9"])).toBe("127.0.0.1");
  });
});

it("waits while the lookup hangs or the name still has the old address, and says so", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const answers = [[ELSEWHERE], ["127.0.0.1"]];
  const warn = vi.fn();
  const lookUp = async () => {
    vi.advanceTimersByTime(2000);
    return answers.shift() ?? expect.unreachable("there are more lookups than answers");
  };
  expect(await ownAddress(SELF, [SELF], warn, host(lookUp))).toBe("127.0.0.1");
  expect(warn.mock.calls).toEqual([
    ["self: waiting for the name web-0 to resolve."],
    [expect.stringContaining(`of this machine, instead of ${ELSEWHERE}`)],
  ]);
  expect(vi.getTimerCount()).toBe(0);
});

it("reports a move only when the address is gone and the name has another one of this machine", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const old = "192.0.2.1";
  const next = "192.0.2.2";
  const moved = vi.fn();
  let state = { local: [old], answers: [old] };
  watchOwnAddress(
    SELF,
    old,
    moved,
    async () => state.answers,
    async (address) => state.local.includes(address),
  );
  const statesWithoutMove = [
    { local: [old, next], answers: [next] },
    { local: [], answers: [old] },
    { local: [next], answers: [] },
    { local: [next], answers: [ELSEWHERE] },
    { local: ["127.0.1.1", "fd00::1"], answers: ["127.0.1.1", "fd00::1", old] },
  ];
  for (const current of statesWithoutMove) {
    state = current;
    await vi.advanceTimersByTimeAsync(2000);
  }
  expect(moved).not.toHaveBeenCalled();
  state = { local: [next], answers: [next] };
  await vi.advanceTimersByTimeAsync(6000);
  expect(moved.mock.calls).toEqual([
    [new Error(`self: web-0 has moved from ${old} to ${next}. Restart this instance.`)],
  ]);
});
