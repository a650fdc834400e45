import type { PageCluster, PageLink, PageNode } from "../src/exporter/page-state.ts";
import { FATES, type Fates, votesText } from "./what-if.ts";

/** A link that loses this much is shown as faulty. */
const LOSSY_PERCENT = 5;

interface Props {
  readonly cluster: PageCluster;
  readonly fates: Fates;
  readonly onChange: (fates: Fates) => void;
}

/** Lists every node with its votes, its links and a what-if choice. */
export function Nodes({ cluster, fates, onChange }: Props) {
  const { nodes, votes } = cluster;
  return (
    <section class="nodes" aria-labelledby="nodes">
      <h2 id="nodes">Nodes</h2>
      <ul>
        {nodes.map((node) => (
          <li key={node.nodeId} class={node.isMember ? "one" : "one away"}>
            <h3>
              <bdi>{node.name}</bdi> <small>node {node.nodeId}</small>
            </h3>
            <p>{statusText(node)}</p>
            {node.quarantine !== undefined && <p class="warning">{node.quarantine}</p>}
            <Links links={node.links} />
            {votes !== null && node.isMember && (
              <fieldset>
                <legend>What if it …</legend>
                {FATES.map((fate) => (
                  <label key={fate}>
                    <input
                      type="radio"
                      name={`fate-${node.nodeId}`}
                      checked={(fates.get(node.nodeId) ?? "stays") === fate}
                      onChange={() => onChange(new Map(fates).set(node.nodeId, fate))}
                    />
                    <span>{fate}</span>
                  </label>
                ))}
              </fieldset>
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}

function statusText({ isLocal, isMember, votes }: PageNode): string {
  const status = isMember ? (isLocal ? "in the ring (local node)" : "in the ring") : "not in the ring";
  return votes === null || !isMember ? status : `${status}, ${votesText(votes)}`;
}

function Links({ links }: { readonly links: readonly PageLink[] }) {
  const known = links.filter(({ connected }) => connected !== null);
  if (known.length === 0) return null;
  return (
    <ul class="links">
      {known.map(({ link, address, connected, latencyMs, lossPercent }) => (
        <li
          key={link}
          class={connected && (lossPercent ?? 0) < LOSSY_PERCENT ? "good" : "bad"}
          title={address}
        >
          link {link}:{" "}
          {connected
            ? latencyMs === null
              ? "connected"
              : `${latencyMs.toFixed(latencyMs < 10 ? 1 : 0)} ms`
            : "disconnected"}
          {connected && lossPercent ? `, ${lossPercent} % loss` : ""}
        </li>
      ))}
    </ul>
  );
}
