import type { PageCluster, PageNode } from "../src/exporter/page-state.ts";
import { PICTURE, positionNodes, TOKEN_PATH, tokenArrows } from "./ring-geometry.ts";
import type { Fates } from "./what-if.ts";

/** With more nodes than these there is no room for names. */
const NAMES_MAX = 12;
/** These labels distinguish a chosen fate from a real failure. */
const WHAT_IF_LABELS: Partial<Record<string, string>> = { "cut off": "if cut off", dies: "if it dies" };

interface Props {
  readonly cluster: PageCluster;
  readonly fates: Fates;
  /** Whether the token is known to go round. */
  readonly turns: boolean;
  /** Called when a node is clicked, to select its next what-if fate. */
  readonly onTurn: (nodeId: number) => void;
}

/** Draws the ring with the token's path, and the nodes around it with the health of their links. */
export function RingPicture({ cluster: { nodes, votes }, fates, turns, onTurn }: Props) {
  const members = nodes.filter(({ isMember }) => isMember);
  const hasNames = nodes.length <= NAMES_MAX;
  return (
    <div class={hasNames ? "picture" : "picture crowded"}>
      <svg
        viewBox={`0 0 ${PICTURE.width} ${PICTURE.height}`}
        role="img"
        aria-label={`${members.length} of ${nodes.length} nodes are in the ring`}
      >
        <path id="token-path" class="token-path" d={TOKEN_PATH} />
        {tokenArrows(nodes).map((transform) => (
          <path key={transform} class="arrow" d="M -5 -5 L 3 0 L -5 5" transform={transform} />
        ))}
        {turns && members.length > 1 && (
          <circle class="token" r="5">
            <animateMotion dur="4s" repeatCount="indefinite">
              <mpath href="#token-path" />
            </animateMotion>
          </circle>
        )}
      </svg>
      {positionNodes(nodes).map(({ node, at, side }) => {
        const fate = node.isMember ? (fates.get(node.nodeId) ?? "stays") : "away";
        const whatIf = WHAT_IF_LABELS[fate];
        return (
          <div key={node.nodeId} class={`node ${side} ${fate.replace(" ", "-")}`} style={at}>
            <button
              type="button"
              disabled={!node.isMember || votes === null}
              title={node.name}
              aria-label={`${node.name}: ${whatIf ?? fate}`}
              onClick={() => onTurn(node.nodeId)}
            >
              {node.nodeId < 1000 ? node.nodeId : "•"}
            </button>
            {hasNames && (
              <div class="name" aria-hidden="true">
                <bdi>{node.name}</bdi>
                {whatIf === undefined ? <LinkMarks node={node} /> : <em>{whatIf}</em>}
              </div>
            )}
          </div>
        );
      })}
    </div>
  );
}

/** One mark per link: filled if the node answers on it, hollow if not. The node list shows the same as text. */
function LinkMarks({ node }: { readonly node: PageNode }) {
  const links = node.links.filter(({ connected }) => connected !== null);
  if (links.length === 0) return null;
  return (
    <span class="marks">
      {links.map(({ link, connected }) => (
        <i key={link} class={connected ? "good" : "bad"} />
      ))}
    </span>
  );
}
