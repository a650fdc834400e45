import { useEffect, useState } from "preact/hooks";
import type { PageCluster, PageNode, RingForecast } from "../src/exporter/page-state.ts";
import { type Fates, forecastText, scenarioText, whatIfQuery } from "./what-if.ts";

/** The maximum number of votes that are drawn as separate segments. */
const SEGMENTS_MAX = 40;

/** Shows the current votes, and below them the forecast for the chosen fates. */
export function Votes({ cluster, fates }: { readonly cluster: PageCluster; readonly fates: Fates }) {
  const { votes, nodes } = cluster;
  if (votes === null) return <p class="quiet">Votequorum is not running on this node.</p>;
  const { present, expected, needed, device } = votes;
  const count = Math.max(expected, present);
  return (
    <>
      <p class="count">
        <strong>{present}</strong> of {expected} votes present, <strong>{needed}</strong> needed.
        {device !== null && ` Quorum device ${device.name}: ${device.casts ? device.votes : "no"} votes.`}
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
      <Forecast nodes={nodes} ringId={cluster.ringId} fates={fates} />
    </>
  );
}

interface ForecastProps {
  readonly nodes: readonly PageNode[];
  readonly ringId: string;
  readonly fates: Fates;
}

/** Shows votequorum's forecast, which is requested again whenever the fates or the ring change. */
function Forecast({ nodes, ringId, fates }: ForecastProps) {
  const query = whatIfQuery(nodes, fates);
  const [answer, setAnswer] = useState<Answer | string>();
  useEffect(() => {
    if (query === null) return;
    const asking = new AbortController();
    ask(query, asking.signal).then(setAnswer, (error: Error) => {
      if (!asking.signal.aborted) setAnswer(error.message);
    });
    return () => asking.abort();
  }, [query, ringId]);
  return (
    <div class="forecast" role="status">
      {query === null ? (
        <p class="quiet">
          What if a node died, or the network split? Choose it in the list of nodes, or click the picture.
        </p>
      ) : (
        <>
          <h3>
            <bdi>{scenarioText(nodes, fates)}</bdi>
          </h3>
          {answer === null && (
            <p>No forecast is possible: the result depends on earlier events that this node has not seen.</p>
          )}
          {typeof answer === "string" && <p>{answer}</p>}
          {typeof answer === "object" && answer !== null && <Rings nodes={nodes} rings={answer} />}
        </>
      )}
    </div>
  );
}

function Rings({
  nodes,
  rings,
}: {
  readonly nodes: readonly PageNode[];
  readonly rings: readonly RingForecast[];
}) {
  if (rings.length === 0) return <p>No nodes would remain.</p>;
  const name = (id: number) => nodes.find(({ nodeId }) => nodeId === id)?.name ?? id;
  return (
    <ul>
      {rings.map((ring) => (
        <li key={ring.members.join()} class={ring.quorate.length > 0 ? "good" : "bad"}>
          <bdi>{ring.members.map(name).join(", ")}</bdi>
          <span>{forecastText(ring)}</span>
        </li>
      ))}
    </ul>
  );
}

/** The forecast, or null if none is possible. */
type Answer = readonly RingForecast[] | null;

/** @throws Error with the exporter's error message */
async function ask(query: string, signal: AbortSignal): Promise<Answer> {
  const response = await fetch(`what-if?${query}`, { signal });
  const answer = await response.json();
  if (!response.ok) throw new Error(answer.error);
  return answer;
}
