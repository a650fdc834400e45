import { useEffect, useState } from "preact/hooks";
import type { PageCluster, PageNode, RingForecast } from "../src/exporter/page-state.ts";
import { type Fates, forecastText, scenarioText, whatIfQuery } from "./what-if.ts";

interface Props {
  readonly cluster: PageCluster;
  readonly fates: Fates;
  readonly onReset: () => void;
}

/** Shows votequorum's forecast, which is requested again whenever the fates, the ring or the votes change. */
export function Forecast({ cluster: { nodes, ringId, votes }, fates, onReset }: Props) {
  const query = whatIfQuery(nodes, fates);
  const [latest, setLatest] = useState<{ query: string; answer: Answer | string }>();
  useEffect(() => {
    if (query === null) return;
    const asking = new AbortController();
    const show = (answer: Answer | string) => {
      if (!asking.signal.aborted) setLatest({ query, answer });
    };
    ask(query, asking.signal).then(show, (error: Error) => show(error.message));
    return () => asking.abort();
  }, [query, ringId, JSON.stringify(votes)]);
  const answer = latest?.query === query ? latest.answer : undefined;
  return (
    <section class={query === null ? "forecast" : "forecast chosen"} aria-labelledby="forecast">
      <div class="title">
        <h2 id="forecast">
          Forecast <small>Nothing is done to the cluster.</small>
        </h2>
        {fates.size > 0 && (
          <button type="button" onClick={onReset}>
            Reset
          </button>
        )}
      </div>
      <div role="status">
        {query === null ? (
          <p class="quiet">
            What if a node died, or the network split? Choose it in the list of nodes, or click the picture.
          </p>
        ) : (
          <h3>
            <bdi>{scenarioText(nodes, fates)}</bdi>
          </h3>
        )}
        {answer === null && (
          <p>No forecast is possible: the result depends on earlier events that this node has not seen.</p>
        )}
        {typeof answer === "string" && <p>{answer}</p>}
        {typeof answer === "object" && answer !== null && <Rings nodes={nodes} rings={answer} />}
      </div>
    </section>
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
