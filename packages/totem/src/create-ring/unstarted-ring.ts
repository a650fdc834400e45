import type { TotemDriver } from "../driver.ts";
import type { TotemGroups } from "../group/totem-groups.ts";
import type { Member } from "../transport/transport.ts";
import type { JoinedRing } from "./joined-ring.ts";
import type { RingNotices } from "./ring-notices.ts";

/** The parts of a ring that an executive needs, and users of the ring do not see. */
export class UnstartedRing {
  readonly #driver: TotemDriver;
  readonly #notices: RingNotices;

  /** @param directory the option `ringIdDirectory`, in which services keep their files too */
  constructor(
    driver: TotemDriver,
    notices: RingNotices,
    readonly directory: string | false | undefined,
  ) {
    this.#driver = driver;
    this.#notices = notices;
  }

  get groups(): TotemGroups {
    return this.#driver.totem.groups;
  }

  /** Calls `listener` with the member list now, and after each `setMemberList`. */
  followMemberList(listener: (members: readonly Member[]) => void): void {
    listener(this.#driver.members);
    this.#notices.on("memberList", () => listener(this.#driver.members));
  }

  /**
   * Starts looking for the other members.
   * @param onStalled as `TotemDriverOptions.onStalled`
   * @throws the error of the ring id store
   */
  start(onStalled: () => void): void {
    this.#notices.on("stalled", onStalled);
    this.#driver.start();
  }
}

/** The rings that wait for an executive. `JoinedRing` is public, so a property of it would expose these parts to users. */
const OFFERED = new WeakMap<JoinedRing, UnstartedRing>();

/** Lets one executive take over the ring. */
export function offerUnstartedRing(ring: JoinedRing, unstarted: UnstartedRing): void {
  OFFERED.set(ring, unstarted);
}

/**
 * Takes over a ring that was opened for an executive. The caller starts it.
 * @throws TypeError for any other ring, and for one that was taken before
 */
export function takeUnstartedRing(ring: JoinedRing): UnstartedRing {
  const unstarted = OFFERED.get(ring);
  if (unstarted === undefined) {
    throw new TypeError(
      "ring: must come from createRing with forExecutive: true, and must not have been passed to another executive",
    );
  }
  OFFERED.delete(ring);
  return unstarted;
}
