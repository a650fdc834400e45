/** The part of a line that a finding is about. */
export type Mark = "line" | "key" | "value" | "afterBrace" | "end";

/** The first marked column, counted from 1, and the number of marked characters, which is at least one. */
export interface MarkedPart {
  readonly column: number;
  readonly length: number;
}

/** Locates a part of a line. If the line has no such part, its whole text is marked. */
export function markedPart(line: string, mark: Mark): MarkedPart {
  const { start, end } = bounds(line, mark);
  // Only space and tab count as blanks. Another character that looks blank may be the cause of the error.
  const part = line.slice(start, end);
  const leadingBlanks = part.length - part.replace(/^[ \t]+/, "").length;
  const first = start + leadingBlanks;
  const last = start + part.replace(/[ \t\r]+$/, "").length;
  if (last > first) return { column: first + 1, length: last - first };
  return { column: Math.min(end, line.length) + 1, length: 1 };
}

function bounds(line: string, mark: Mark): { start: number; end: number } {
  const colon = line.indexOf(":");
  const brace = line.indexOf("{");
  if (mark === "key" && colon !== -1) return { start: 0, end: colon };
  const end = line.length;
  if (mark === "value" && colon !== -1) return { start: colon + 1, end };
  if (mark === "afterBrace" && brace !== -1) return { start: brace + 1, end };
  if (mark === "end") return { start: Math.max(0, end - 1), end };
  return { start: 0, end };
}
