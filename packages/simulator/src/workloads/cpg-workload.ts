import type { Cluster } from "../cluster.ts";
import type { ClientEnding, SimulatedClient } from "../node/simulated-client.ts";
import type { Profile } from "../profile.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";
import { RandomOperations } from "./random-operations.ts";

/** The longest message that a process may multicast in one piece (spec services-cpg-sam 6). */
const LONGEST_BYTES = 1_047_552;
/** A message of this length fits a packet together with others. */
const SHORT_BYTES = 300;

/** Makes processes come, join groups, multicast, leave and die. */
export class CpgWorkload {
  #nextPid = 1000;
  readonly #operations = new RandomOperations((random) => this.#operate(random));
  readonly #groups: readonly string[];

  constructor(
    readonly cluster: Cluster,
    readonly profile: Profile,
    readonly random: SeededRandom,
  ) {
    this.#groups = Array.from({ length: Math.max(1, profile.groups) }, (_, i) => `group ${i + 1}`);
  }

  start(): void {
    if (this.profile.load > 0) this.#operations.start(this.cluster, this.random, this.profile.load);
  }

  end(): void {
    this.#operations.ended = true;
  }

  #operate(random: SeededRandom): void {
    const { cluster, profile } = this;
    const node = cluster.node(random.pick(cluster.ids));
    if (!node.alive || node.paused) return;
    const clients = node.clients.filter((client) => !client.gone);
    cluster.context.scheduler.settlePromises();
    const changes = random.chance(profile.churn);
    const comes = changes && random.chance(0.6);
    if (clients.length === 0 || (comes && clients.length < profile.processes))
      node.connect(this.#nextPid++, random.pick(this.#groups));
    else if (changes) this.#end(random.pick(clients), random);
    else this.#multicast(random.pick(clients), random);
  }

  /** Ends a process. One that is killed often sends messages just before. */
  #end(client: SimulatedClient, random: SeededRandom): void {
    const mode = random.pick<ClientEnding>(["leaves", "closes", "is killed", "is killed"]);
    if (mode === "is killed" && random.chance(0.5)) this.#multicast(client, random);
    // If a process is killed while it leaves, its engine must announce only the leave.
    client.end(mode === "leaves" && random.chance(0.3) ? "is killed while it leaves" : mode);
  }

  #multicast(client: SimulatedClient, random: SeededRandom): void {
    const { burst } = this.profile;
    // Most bursts are short, a tenth are of any length up to the longest.
    const most = random.chance(0.1) ? burst : Math.min(burst, 4);
    for (let left = 1 + random.below(most); left > 0; left--)
      client.send(this.#messageBytes(random), random.below(256));
  }

  /** Draws a message length. Most are short; a tenth are spread evenly over all orders of magnitude. */
  #messageBytes(random: SeededRandom): number {
    const { messageBytes } = this.profile;
    if (!random.chance(0.1)) return 1 + random.below(Math.min(SHORT_BYTES, messageBytes));
    return Math.min(LONGEST_BYTES, Math.ceil(messageBytes ** random.next()));
  }
}
