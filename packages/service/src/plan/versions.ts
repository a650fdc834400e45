/**
 * Compares the copies of one epoch by their checksums, and chooses among them where they differ.
 *
 * All members of a round have applied a prefix of the same entries. If an entry has had different effects, it has
 * several *versions*, and the copies form a tree. The comparison walks from the root of that tree. At each fork, the
 * rules of the service choose one version, and the copies with the other versions are replaced.
 *
 * Example: nodes 1, 2 and 3 announce the checksums `a b c`, `a b` and `a x y`. The second entry has two versions. If the
 * rules choose `b`, the round continues from the copy of node 1. Node 2 is merely behind, and node 3 has differed.
 */
import { decodeChecksums } from "../protocol/checksums.ts";
import { compareEpochs } from "../protocol/messages.ts";
import { compareProgress, type Difference, type Holder, idsOf } from "./round-facts.ts";

/** The holders of one version of an entry, in ascending order of node id. */
export type Version = readonly Holder[];

export interface Comparison {
  /** The holder of the longest copy that has the chosen versions. */
  readonly newest: Holder;
  readonly difference: Difference | null;
}

/**
 * @param holders at least one holder, all of the same epoch
 * @param choose picks one of at least two versions of the entry at `position`
 */
export function compareCopies(
  holders: readonly Holder[],
  choose: (versions: readonly Version[], position: number) => Version,
): Comparison {
  const longestOf = (some: readonly Holder[]) => some.toSorted((a, b) => compareProgress(a.copy, b.copy))[0]!;
  const backups = holders.filter(isBackup);
  const longest = longestOf(backups.length > 0 ? backups : holders);
  // A backup, or an interrupted copy of format 3, differs from all other copies by definition.
  if (longest.copy.divergedOn !== undefined) return { newest: longest, difference: null };
  let candidates = holders.filter(({ copy }) => copy.divergedOn === undefined);
  const lists = new Map(candidates.map((holder) => [holder, decodeChecksums(holder.checksums)]));
  const checksumOf = (holder: Holder, position: number) =>
    lists.get(holder)!.at(position - holder.copy.applied - 1);
  // Only the checksums of committed entries are dropped. So the copy that begins last is right up to its beginning.
  const first = Math.max(...candidates.map((holder) => holder.copy.applied + 1 - lists.get(holder)!.length));

  let difference = null as Difference | null;
  for (let position = first; ; position++) {
    const reaching = candidates.filter(({ copy }) => copy.applied >= position);
    if (reaching.length < 2) return { newest: longestOf(candidates), difference };
    const versions = [...Map.groupBy(reaching, (holder) => checksumOf(holder, position)).values()];
    if (versions.length === 1) continue;
    const chosen = choose(versions, position);
    const replaced = idsOf(reaching.filter((holder) => !chosen.includes(holder)));
    difference = {
      epochId: longest.copy.epoch.id,
      position: difference?.position ?? position,
      isFirst: difference?.isFirst ?? (position > first || position <= 1),
      kept: idsOf(chosen),
      replaced: [...(difference?.replaced ?? []), ...replaced].sort((a, b) => a - b),
    };
    candidates = [...chosen];
  }
}

/**
 * Returns the version with the most holders. A tie goes to the version on the node with the lowest id.
 *
 * If an upgrade has thrown on some nodes only, an upgraded state comes first. Otherwise each further round would try the
 * upgrade, and would differ again.
 */
export function preferredOf(versions: readonly Version[]): Version {
  const releaseOf = (version: Version) => version[0]!.copy.release.version;
  return versions.toSorted(
    (a, b) => releaseOf(b) - releaseOf(a) || b.length - a.length || a[0]!.nodeId - b[0]!.nodeId,
  )[0]!;
}

/** Only a backup has a loss report that is later than its own epoch; see admin/restoration.ts. */
function isBackup({ copy }: Holder): boolean {
  return copy.loss !== null && compareEpochs(copy.loss.epoch, copy.epoch) > 0;
}
