import { decodeMessage, encodeJson, type Invitation } from "./messages.ts";
import type { Lines, Take } from "./replica-host.ts";

/** One member's end of its lines. */
class End<Member> implements Lines {
  /** The other ends, each with the messages that are on their way to it. */
  readonly peers = new Map<End<Member>, Uint8Array[]>();
  #isOpen = true;

  constructor(
    readonly network: MemoryLines<Member>,
    readonly member: Member,
    readonly take: Take,
  ) {}

  send(message: Uint8Array): void {
    for (const [peer, underway] of this.peers) {
      underway.push(message);
      this.network.later(this.member, peer.member, (breaks) => {
        if (breaks) this.peers.delete(peer);
        if (!this.peers.has(peer) || !peer.#isOpen) return;
        if (decodeMessage(underway[0]!)?.kind === "commands") this.network.commands++;
        peer.take(underway.shift()!);
      });
    }
  }

  close(): void {
    this.#isOpen = false;
  }
}

/** The lines of solos for tests and simulations. Like TCP, a line keeps the order, and may fall silent for good. */
export class MemoryLines<Member> {
  /** How many messages with commands have arrived. */
  commands = 0;
  readonly #soloists = new Map<string, End<Member>>();

  /** @param later calls `arrive` when a message reaches a member, or with true to break that direction of the line */
  constructor(readonly later: (from: Member, to: Member, arrive: (breaks: boolean) => void) => void) {}

  /** How many invitations have been sent. */
  get invitations(): number {
    return this.#soloists.size;
  }

  /** Implements `ReplicaHost.invite`. */
  invite(member: Member, term: number, take: Take, multicast: Take): Lines {
    const end = new End(this, member, take);
    const key = `${this.#soloists.size}`.padStart(64, "0");
    this.#soloists.set(key, end);
    multicast(encodeJson({ kind: "invitation", term, port: 0, key }));
    return end;
  }

  /** Implements `ReplicaHost.accept`. */
  accept(member: Member, { key }: Invitation, take: Take): Lines {
    const end = new End(this, member, take);
    const soloist = this.#soloists.get(key)!;
    end.peers.set(soloist, []);
    soloist.peers.set(end, []);
    return end;
  }
}
