import type { PageCluster } from "../src/exporter/page-state.ts";
import { verdictReason } from "./verdict.ts";
import { votesText } from "./what-if.ts";

/** The maximum number of votes that are drawn as separate segments. */
const SEGMENTS_MAX = 40;

/** Shows the current votes. */
export function Votes({ quorate, votes }: Pick<PageCluster, "quorate" | "votes">) {
  if (quorate === null) return <p class="count">The votes are being counted …</p>;
  if (votes === null) return <p class="quiet">Votequorum is not running on this node.</p>;
  const { present, expected, needed, device } = votes;
  const count = Math.max(expected, present);
  const reason = verdictReason(quorate, votes);
  return (
    <>
      <p class="count">
        <strong>{present}</strong> of {expected} votes present, <strong>{needed}</strong> needed.
        {device !== null &&
          ` Quorum device ${device.name}: ${device.casts ? votesText(device.votes) : "no votes"}.`}
      </p>
      {count <= SEGMENTS_MAX && (
        <div class="votes" aria-hidden="true">
          {Array.from({ length: count }, (_, vote) => (
            <i
              key={vote}
              class={`${vote < present ? "cast" : ""} ${vote === needed - 1 && needed < count ? "needed" : ""}`}
            />
          ))}
        </div>
      )}
      {reason !== null && <p class="count quiet">{reason}</p>}
    </>
  );
}
