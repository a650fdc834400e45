import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Activity } from "./activity.tsx";
import { Forecast } from "./forecast.tsx";
import { Groups } from "./groups.tsx";
import { History } from "./history.tsx";
import { EMPTY_VIEW, followExporter, isCurrent, type LiveView } from "./live-view.ts";
import { Nodes } from "./nodes.tsx";
import { RingPicture } from "./ring-picture.tsx";
import { Services } from "./services.tsx";
import { timeText } from "./time-text.ts";
import { verdictOf } from "./verdict.ts";
import { Votes } from "./votes.tsx";
import { criticalText, type Fates, nextFate } from "./what-if.ts";

function Page() {
  const [view, change] = useState(EMPTY_VIEW);
  const [fates, setFates] = useState<Fates>(new Map());
  useEffect(() => followExporter(change), []);
  const { cluster } = view;
  const verdict = verdictOf(view).text;
  useEffect(() => {
    if (cluster !== null) document.title = `${cluster.name || "Corosync"}: ${verdict}`;
  }, [cluster?.name, verdict]);
  const turn = (nodeId: number) =>
    setFates(new Map(fates).set(nodeId, nextFate(fates.get(nodeId) ?? "stays")));
  const isFresh = isCurrent(view);
  return (
    <>
      <Header view={view} />
      {cluster !== null && (
        <main class={isFresh ? "" : "stale"}>
          <div class="overview">
            <div class="cards">
              <section class="ring" aria-labelledby="ring">
                <h2 id="ring">Ring</h2>
                <RingPicture cluster={cluster} fates={fates} turns={isFresh} onTurn={turn} />
                <Votes quorate={cluster.quorate} votes={cluster.votes} />
              </section>
              <Nodes cluster={cluster} fates={fates} onChange={setFates} />
            </div>
            {cluster.votes !== null && (
              <Forecast cluster={cluster} fates={fates} onReset={() => setFates(new Map())} />
            )}
          </div>
          <Activity samples={view.samples} nodes={cluster.nodes} />
          <History rings={view.history} nodes={cluster.nodes} />
          <Groups groups={view.groups} nodes={cluster.nodes} />
          <Services services={cluster.services} />
        </main>
      )}
    </>
  );
}

function Header({ view }: { readonly view: LiveView }) {
  const { cluster, live, error, readMs, critical } = view;
  const own = cluster?.nodes.find(({ isLocal }) => isLocal);
  const verdict = verdictOf(view);
  return (
    <header>
      <h1>
        <bdi>{cluster?.name || "Corosync"}</bdi>
        {cluster !== null && <span class={`verdict ${verdict.style}`}>{verdict.text}</span>}
      </h1>
      {own !== undefined && (
        <p class="quiet">
          Seen from <bdi>{own.name}</bdi>. Ring {cluster!.ringId}, {cluster!.transport}.
        </p>
      )}
      <div role="status">
        {!live && (
          <p class="error">
            {cluster === null
              ? "Waiting for the exporter …"
              : "Lost the connection to the exporter. Reconnecting …"}
          </p>
        )}
        {live && error !== null && (
          <p class="error">
            <strong>The daemon is not responding.</strong>
            <br />
            <small>{error}</small>
          </p>
        )}
        {!isCurrent(view) && readMs !== null && (
          <p class="warning">Showing the last known state, from {timeText(readMs)}.</p>
        )}
        {isCurrent(view) && cluster !== null && critical !== null && (
          <p class="warning">{criticalText(cluster.nodes, critical)}</p>
        )}
      </div>
    </header>
  );
}

render(<Page />, document.body);
