// @ts-check

/**
 * @typedef {{ line: number, column: number }} Position both count from 1
 * @typedef {{ status: string, replacement: string, location: { start: Position, end: Position } }} Mutant
 * @typedef {{ files: Record<string, { source: string, mutants: Mutant[] }> }} Report as StrykerJS writes it
 * @typedef {{ file: string, location: Mutant["location"], change: string }} Survivor
 */

/** A mutant that makes a test fail, hang or crash has been noticed. */
const NOTICED = ["Killed", "Timeout", "RuntimeError"];

/**
 * Compares the mutants that no test noticed with the written reasons. A survivor is named by its change, "CODE ->
 * REPLACEMENT", so that a reason stays valid when lines move. Each entry excuses one survivor.
 *
 * @param {Report} report
 * @param {Record<string, string[]>} reasons for each reason, the changes that it excuses
 * @returns {{ total: number, survivors: Survivor[], unexplained: Survivor[], unused: string[] }}
 */
export function judge({ files }, reasons) {
  const mutants = Object.entries(files).flatMap(([file, { source, mutants }]) =>
    mutants
      .filter(({ status }) => status !== "Ignored")
      .map((mutant) => ({ ...mutant, file, change: changeOf(source, mutant) })),
  );
  const survivors = mutants.filter(({ status }) => !NOTICED.includes(status));
  const unused = Object.values(reasons).flat();
  const unexplained = survivors.filter(({ change }) => {
    const at = unused.indexOf(change);
    if (at >= 0) unused.splice(at, 1);
    return at < 0;
  });
  return { total: mutants.length, survivors, unexplained, unused };
}

/** @param {string} source @param {Mutant} mutant */
function changeOf(source, { replacement, location: { start, end } }) {
  const lines = source.split("\n").slice(start.line - 1, end.line);
  lines.push(/** @type {string} */ (lines.pop()).slice(0, end.column - 1));
  return `${lines.join("\n").slice(start.column - 1)} -> ${replacement}`.replace(/\s+/g, " ");
}
