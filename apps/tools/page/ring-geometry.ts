import type { PageNode } from "../src/exporter/page-state.ts";

/** The picture's size, in SVG user units. */
export const PICTURE = { width: 480, height: 330 } as const;
const CENTRE = { x: PICTURE.width / 2, y: PICTURE.height / 2 } as const;
const RADIUS = 108;
/** How far outside the ring non-members are drawn. */
const OUTSIDE = 18;

/** A position as CSS percentages of the picture's width and height. */
type Point = { readonly left: string; readonly top: string };

/** A node's position, and the side that has room for its name. */
export interface NodePosition {
  readonly node: PageNode;
  readonly at: Point;
  readonly side: "above" | "below" | "left" | "right";
}

/** Positions the nodes clockwise from the top in order of id, which is the order in which the token travels. */
export function positionNodes(nodes: readonly PageNode[]): readonly NodePosition[] {
  return nodes.map((node, index) => {
    const angle = angleOf(index / nodes.length);
    const { x, y } = pointOn(angle, RADIUS + (node.isMember ? 0 : OUTSIDE));
    const [across, down] = [Math.cos(angle), Math.sin(angle)];
    const side = Math.abs(across) < 0.3 ? (down < 0 ? "above" : "below") : across > 0 ? "right" : "left";
    return {
      node,
      at: { left: `${(x / PICTURE.width) * 100}%`, top: `${(y / PICTURE.height) * 100}%` },
      side,
    };
  });
}

/** The SVG path of the token: one full circle from the top. */
export const TOKEN_PATH = [
  `M ${CENTRE.x} ${CENTRE.y - RADIUS}`,
  `A ${RADIUS} ${RADIUS} 0 1 1 ${CENTRE.x} ${CENTRE.y + RADIUS}`,
  `A ${RADIUS} ${RADIUS} 0 1 1 ${CENTRE.x} ${CENTRE.y - RADIUS}`,
].join(" ");

/** Returns the SVG transforms of the arrows on the ring, one after each member. */
export function tokenArrows(nodes: readonly PageNode[]): readonly string[] {
  const members = nodes.flatMap(({ isMember }, index) => (isMember ? [index] : []));
  if (members.length < 2) return [];
  return members.map((index) => {
    const angle = angleOf((index + 0.5) / nodes.length);
    const { x, y } = pointOn(angle, RADIUS);
    return `translate(${x} ${y}) rotate(${(angle * 180) / Math.PI + 90})`;
  });
}

/** @param turn the fraction of a full turn, measured from the top */
function angleOf(turn: number): number {
  return (turn - 0.25) * 2 * Math.PI;
}

function pointOn(angle: number, distance: number): { x: number; y: number } {
  return { x: CENTRE.x + Math.cos(angle) * distance, y: CENTRE.y + Math.sin(angle) * distance };
}
