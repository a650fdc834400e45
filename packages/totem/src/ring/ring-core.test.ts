import { InvariantError } from "@corosync/support";
import { describe, expect, it } from "vitest";
import { TOTEM_BEHAVIOUR } from "../totem-behaviour.ts";
import type { RingEnvironment, UpperLayer } from "./environment.ts";
import { RingCore, type Transitions } from "./ring-core.ts";
import { RecoveryState } from "./ring-state.ts";
import { totemConfig } from "./totem-config.ts";

/** Node 1 in GATHER. A change of state calls nothing in the environment but `log`. */
function gathering(): RingCore {
  const environment = { log() {} } as unknown as RingEnvironment;
  const upper = {} as UpperLayer;
  const core = new RingCore(1, totemConfig(2), environment, upper, 1500, TOTEM_BEHAVIOUR, {} as Transitions);
  core.becomeGather();
  return core;
}

const ringId = (sequence: number) => ({ representative: 1, sequence });

describe("invariants of the ring's state", () => {
  it("rejects an illegal transition and keeps the state", () => {
    const core = gathering();
    expect(() => core.becomeOperational()).toThrow(InvariantError);
    expect(core.state).toBe("gather");
    core.becomeCommit(ringId(4), [1, 2]);
    expect(() => core.becomeCommit(ringId(8), [1, 2])).toThrow("state commit cannot follow commit");
    expect(() => core.becomeOperational()).toThrow("state operational cannot follow commit");
  });

  it("rejects a ring sequence that does not increase", () => {
    const core = gathering();
    core.becomeCommit(ringId(4), [1, 2]);
    core.becomeGather();
    expect(() => core.becomeCommit(ringId(4), [1, 2])).toThrow("ring 1.4 cannot follow ring 1.4");
  });

  it("rejects a ring that does not include this node", () => {
    expect(() => gathering().becomeCommit(ringId(4), [2, 3])).toThrow(
      "node 1 is committing to a ring without itself, of nodes 2, 3",
    );
  });

  it("rejects access to the data of another state", () => {
    expect(() => gathering().recovery).toThrow(
      "recovery data is being used outside RECOVERY, in state gather",
    );
    expect(() => gathering().oldRing).toThrow("no old ring is saved in state gather");
  });

  it("rejects freeing a packet that has not been delivered", () => {
    const { messages } = gathering();
    messages.highDelivered = 2;
    messages.release(2);
    expect(() => messages.release(3)).toThrow("only those up to 2 are delivered");
  });
});

it("restores the old ring whenever GATHER follows RECOVERY (spec totem 8.5)", () => {
  const core = gathering();
  Object.assign(core.messages, { aru: 5, highSeqReceived: 7 });
  core.becomeCommit(ringId(4), [1, 2]);
  core.becomeRecovery(new RecoveryState([], [1], 0));
  Object.assign(core.messages, { aru: 1, highSeqReceived: 2 });
  core.becomeGather();
  expect(core.messages).toMatchObject({ aru: 5, highSeqReceived: 7 });
});
