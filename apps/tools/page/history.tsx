import type { LeftKind, Reason } from "@corosync/virtual-synchrony";
import { describeCause, describeLeft, describeObservation } from "@corosync/virtual-synchrony/internal";
import type { NodesChange, PageNode, PageRing } from "../src/exporter/page-state.ts";
import { repeatsDepartures } from "./ring-cause.ts";
import { timeText } from "./time-text.ts";

interface Props {
  readonly rings: readonly PageRing[];
  readonly nodes: readonly PageNode[];
}

/** The rings that the node has been in, newest first, with the reason each one formed. */
export function History({ rings, nodes }: Props) {
  const own = nodes.find(({ isLocal }) => isLocal);
  const nameIn =
    ({ former }: PageRing) =>
    (id: number) =>
      former?.names[id] ?? nodes.find(({ nodeId }) => nodeId === id)?.name ?? `node ${id}`;
  const change = ({ what, nodeIds, why }: NodesChange, name: (id: number) => string) => (
    <p key={what + why?.kind}>
      <bdi>
        {nodeIds.map(name).join(", ")} {what}
      </bdi>
      {why !== null && (
        <small> ({what === "left" ? describeLeft(why as Reason<LeftKind>, name) : why.text})</small>
      )}
    </p>
  );
  return (
    <section class="history" aria-labelledby="history">
      <h2 id="history">Membership</h2>
      <p class="quiet">
        The history of <bdi>{own?.name}</bdi> (node {own?.nodeId}).
      </p>
      {rings.length === 0 && <p class="quiet">No data yet.</p>}
      <ol>
        {rings.map((ring) => (
          <li key={`${ring.ringId} ${ring.timeMs} ${ring.isQuorumChange}`}>
            <time dateTime={new Date(ring.timeMs).toISOString()}>{timeText(ring.timeMs)}</time>
            <div>
              {ring.changes.map((one) => change(one, nameIn(ring)))}
              {ring.changes.length === 0 && (
                <p>
                  <bdi>{ring.members.map(nameIn(ring)).join(", ")}</bdi>
                </p>
              )}
              {ring.cause !== null && !repeatsDepartures(ring) && (
                <p class="quiet">because {describeCause(ring.cause, nameIn(ring))}</p>
              )}
              <p class="quiet">{ringText(ring)}</p>
              {ring.observations?.map((seen) => (
                <p key={JSON.stringify(seen)} class="quiet">
                  at {timeText(seen.timeMs)}, {describeObservation(seen, nameIn(ring))}
                </p>
              ))}
            </div>
          </li>
        ))}
      </ol>
    </section>
  );
}

function ringText({ ringId, members, quorate, former }: PageRing): string {
  const count = members.length === 1 ? "1 node" : `${members.length} nodes`;
  const verdict = quorate === null ? "" : quorate ? ", quorate" : ", not quorate";
  return `${count}${verdict}, ring ${ringId}${former?.remark ?? ""}`;
}
